//! A block of 64 records with a bitmap of the settled ones, so that a pass can skip whole blocks.

use crate::{
    desired::{GroupSummary, Policy, RunNodeGroupSpec},
    id::RevisionDigest,
    observed::index::shared::{Shared, own},
    time::Timestamp,
};
use alloc::sync::Arc;
use reconciler_node::record::node::NodeRecord;

/// The revision and policy that a set of records share.
#[derive(Clone, Debug)]
pub(crate) struct Kind {
    revision: RevisionDigest,
    policy: Arc<Policy>,
}

impl Kind {
    fn is(&self, revision: RevisionDigest, policy: &Arc<Policy>) -> bool {
        self.revision == revision && (Arc::ptr_eq(&self.policy, policy) || self.policy == *policy)
    }

    /// The summary of `count` records of this kind.
    pub(crate) fn summary(&self, count: usize) -> GroupSummary {
        GroupSummary::new(self.revision, &self.policy, count)
    }

    /// Whether this matches `wanted`. Never true for a group with stopped or restarted workloads.
    pub(crate) fn is_as(&self, wanted: &RunNodeGroupSpec) -> bool {
        wanted.power.is_plain() && self.is(wanted.revision, &wanted.policy)
    }
}

/// The records of 64 consecutive indices.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct NodeBlock {
    /// One bit per record that is settled and of `kind`. A pass must read the others.
    settled: u64,
    /// The kind of the settled records.
    kind: Option<Kind>,
    /// The revision of all records, if they are known to share one. An update can then skip the
    /// block.
    revision: Option<RevisionDigest>,
    /// No record became ready after this time. It lets an update skip blocks outside its
    /// observation window.
    pub(crate) last_ready: Option<Timestamp>,
    cells: [Option<Shared<NodeRecord>>; NodeBlock::WIDTH],
}

impl Default for NodeBlock {
    fn default() -> Self {
        Self {
            settled: 0,
            kind: None,
            revision: None,
            last_ready: None,
            cells: [const { None }; Self::WIDTH],
        }
    }
}

impl NodeBlock {
    /// The capacity: one record per bit of `settled`.
    pub(crate) const WIDTH: usize = 64;

    #[inline]
    pub(crate) fn get(&self, at: usize) -> Option<&Shared<NodeRecord>> {
        self.cells.get(at)?.as_ref()
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = &Shared<NodeRecord>> {
        self.cells.iter().flatten()
    }

    /// The records in reverse order.
    pub(crate) fn records_down(&self) -> impl Iterator<Item = &Shared<NodeRecord>> {
        self.cells.iter().rev().flatten()
    }

    /// Every position, with its record if it has one.
    pub fn cells(&self) -> impl Iterator<Item = Option<&Shared<NodeRecord>>> {
        self.cells.iter().map(Option::as_ref)
    }

    /// The bitmap of the records that are settled as `wanted` declares.
    #[inline]
    pub fn settled_as(&self, wanted: &RunNodeGroupSpec) -> u64 {
        if self.kind.as_ref().is_some_and(|kind| kind.is_as(wanted)) { self.settled } else { 0 }
    }

    /// How many records are settled and of `kind`.
    pub(crate) fn settled_of(&self, kind: &Kind) -> usize {
        let same = self.kind.as_ref().is_some_and(|own| own.is(kind.revision, &kind.policy));
        if same { self.settled.count_ones() as usize } else { 0 }
    }

    /// The kind of the settled records, if there are any.
    #[inline]
    pub(crate) fn kind(&self) -> Option<&Kind> {
        self.kind.as_ref().filter(|_| self.settled != 0)
    }

    /// One past the last position that has a record.
    pub(crate) fn end(&self) -> usize {
        let last = self.cells.iter().rposition(Option::is_some);
        last.map_or(0, |at| at.saturating_add(1))
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.cells.iter().all(Option::is_none)
    }

    /// Stores a record, and returns whether the position was empty.
    pub(crate) fn put(&mut self, at: usize, record: Shared<NodeRecord>) -> bool {
        let Some(cell) = self.cells.get_mut(at) else { return false };
        let revision = record.revision;
        let is_new = cell.replace(record).is_none();
        self.refresh_revision(revision);
        self.refresh(at);
        is_new
    }

    pub(crate) fn change<T>(
        &mut self,
        at: usize,
        change: impl FnOnce(&mut NodeRecord) -> T,
    ) -> Option<T> {
        let record = own(self.cells.get_mut(at)?.as_mut()?)?;
        let before = record.revision;
        let changed = change(record);
        if record.revision != before {
            let after = record.revision;
            self.refresh_revision(after);
        }
        self.refresh(at);
        Some(changed)
    }

    pub(crate) fn take(&mut self, at: usize) -> Option<Shared<NodeRecord>> {
        let taken = self.cells.get_mut(at)?.take();
        self.refresh(at);
        taken
    }

    /// True if all of its records are known to implement `revision`.
    pub(crate) fn is_all_of(&self, revision: RevisionDigest) -> bool {
        self.revision == Some(revision)
    }

    /// Updates the shared revision after one record changed to `revision`.
    fn refresh_revision(&mut self, revision: RevisionDigest) {
        let all = self.is_all_of(revision) || self.records_down().all(|r| r.revision == revision);
        self.revision = all.then_some(revision);
    }

    /// Updates the bitmap for one position.
    #[inline]
    fn refresh(&mut self, at: usize) {
        let bit = u32::try_from(at).ok().and_then(|at| 1_u64.checked_shl(at)).unwrap_or(0);
        self.settled &= !bit;
        if self.get(at).is_some_and(|record| record.stage.is_ready()) {
            self.refresh_ready(at, bit);
        }
    }

    #[inline(never)]
    fn refresh_ready(&mut self, at: usize, bit: u64) {
        let Some(record) = self.cells.get(at).and_then(Option::as_ref) else { return };
        self.last_ready = self.last_ready.max(record.ready_since());
        if !record.settled {
            return;
        }
        let same = self.kind.as_ref().is_some_and(|own| own.is(record.revision, &record.policy));
        if !same && self.settled == 0 {
            let (revision, policy) = (record.revision, Arc::clone(&record.policy));
            self.kind = Some(Kind { revision, policy });
        }
        // While a block has nodes of two kinds, those of the newer kind are read one by one.
        if same || self.settled == 0 {
            self.settled |= bit;
        }
    }
}
