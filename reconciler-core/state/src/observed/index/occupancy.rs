//! Counts the placed attempts of a group by location, so that placing a node never walks the fleet.
//!
//! An attempt occupies its location for as long as it has a record, even if it is destroyed. A node
//! that waits for its restart therefore keeps its room.

use crate::desired::{Location, NodeSpec, placement::capacity::Demand};
use alloc::{collections::BTreeMap, sync::Arc};
use reconciler_node::record::node::NodeRecord;

/// The placed attempts of one group. It is empty, and costs nothing, for a group without any.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Occupancy(Option<Arc<Table>>);

#[derive(Clone, Debug, Default)]
struct Table {
    /// The number of placed attempts, including those that wait.
    attempts: u32,
    /// The resources of those that do not wait.
    locations: BTreeMap<Location, Demand>,
}

/// The specs of a slot's two attempts before a change.
pub(crate) struct Counted(Option<[Option<Arc<NodeSpec>>; 2]>);

fn specs(record: &NodeRecord) -> [Option<&Arc<NodeSpec>>; 2] {
    [Some(&record.spec), record.second.as_ref().map(|second| &second.record.spec)]
}

impl Occupancy {
    #[doc(hidden)]
    pub const fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    #[doc(hidden)]
    pub fn attempts(&self) -> u32 {
        self.0.as_ref().map_or(0, |table| table.attempts)
    }

    #[doc(hidden)]
    pub fn iter(&self) -> impl Iterator<Item = (&Location, &Demand)> {
        self.0.iter().flat_map(|table| &table.locations)
    }

    #[inline]
    pub(crate) fn add(&mut self, record: &NodeRecord) {
        if record.spec.is_placed() || record.second.is_some() {
            record.attempts().for_each(|one| self.count(&one.spec, 1));
        }
    }

    #[inline]
    pub(crate) fn take(&mut self, record: &NodeRecord) {
        if !self.is_empty() {
            record.attempts().for_each(|one| self.count(&one.spec, -1));
        }
    }

    /// The value to pass to [`Self::change`] after `record` has changed.
    #[inline]
    pub(crate) fn counted(&self, record: &NodeRecord) -> Counted {
        Counted(self.0.as_ref().map(|_| specs(record).map(Option::<&_>::cloned)))
    }

    /// Follows a change of `record`, and lets its attempts remember their leases.
    #[inline]
    pub(crate) fn change(&mut self, Counted(before): Counted, record: &mut NodeRecord) {
        if before.is_some() || record.second.is_some() {
            self.recount(&before.unwrap_or_default(), record);
        }
    }

    fn recount(&mut self, before: &[Option<Arc<NodeSpec>>; 2], record: &mut NodeRecord) {
        for (old, new) in before.iter().zip(specs(record)) {
            if old.as_ref().map(Arc::as_ptr) != new.map(Arc::as_ptr) {
                if let Some(spec) = new {
                    self.count(spec, 1);
                }
                if let Some(spec) = &old {
                    self.count(spec, -1);
                }
            }
        }
        record.note_lease();
        record.second.iter_mut().for_each(|second| second.record.note_lease());
    }

    /// Adds an attempt (`by` is 1) or removes it (-1).
    fn count(&mut self, spec: &NodeSpec, by: i32) {
        if !spec.is_placed() {
            return;
        }
        let table = Arc::make_mut(self.0.get_or_insert_default());
        table.attempts = table.attempts.saturating_add_signed(by);
        if let Some(location) = spec.location().filter(|_| !spec.awaits_place()) {
            let used = table.locations.entry(location.clone()).or_default();
            let change = if by > 0 { Demand::and } else { Demand::less };
            *used = change(*used, Demand::of(&spec.shape));
            if used.nodes == 0 {
                table.locations.remove(&location);
            }
        }
        if table.attempts == 0 {
            self.0 = None;
        }
    }
}
