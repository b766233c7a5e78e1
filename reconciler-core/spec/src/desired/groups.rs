//! The groups of a shape by name, with a compact summary of each for fast passes.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};
use core::ops::Deref;

use serde::{Deserialize, Serialize, de, ser};

use super::{Policy, RunNodeGroupSpec};
use crate::id::{GroupId, RevisionDigest};

/// A summary of a group's nodes. If the desired and observed summaries are equal, a pass skips the
/// group.
///
/// Scanning an array of these costs a fraction of reading each group. The policy is identified by
/// its address, which is unique while the policy is alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct GroupSummary {
    revision: RevisionDigest,
    policy: usize,
    count: usize,
}

impl GroupSummary {
    /// Summarises `count` nodes. The caller must keep `policy` alive as long as the summary.
    pub fn new(revision: RevisionDigest, policy: &Arc<Policy>, count: usize) -> Self {
        Self { revision, policy: Arc::as_ptr(policy).addr(), count }
    }

    /// `None` for a group with stopped or restarted workloads, whose records must all be read.
    fn of(group: &RunNodeGroupSpec) -> Option<Self> {
        let plain = group.power.is_plain();
        plain.then(|| Self::new(group.revision, &group.policy, group.count as usize))
    }
}

/// The groups of a shape.
#[derive(Clone, Debug)]
pub(super) struct Groups {
    by_name: BTreeMap<GroupId, Arc<RunNodeGroupSpec>>,
    summaries: Vec<(GroupId, Option<GroupSummary>)>,
}

impl Groups {
    pub(super) const fn none() -> Self {
        Self { by_name: BTreeMap::new(), summaries: Vec::new() }
    }

    /// The name and summary of every group, in name order.
    pub(super) fn summaries(&self) -> &[(GroupId, Option<GroupSummary>)] {
        &self.summaries
    }

    /// Returns a copy with `change` applied.
    pub(super) fn changed(
        &self,
        change: impl FnOnce(&mut BTreeMap<GroupId, Arc<RunNodeGroupSpec>>),
    ) -> Self {
        let mut by_name = self.by_name.clone();
        change(&mut by_name);
        by_name.into()
    }
}

impl From<BTreeMap<GroupId, Arc<RunNodeGroupSpec>>> for Groups {
    fn from(by_name: BTreeMap<GroupId, Arc<RunNodeGroupSpec>>) -> Self {
        let summaries =
            by_name.iter().map(|(name, group)| (name.clone(), GroupSummary::of(group))).collect();
        Self { by_name, summaries }
    }
}

impl Deref for Groups {
    type Target = BTreeMap<GroupId, Arc<RunNodeGroupSpec>>;

    fn deref(&self) -> &Self::Target {
        &self.by_name
    }
}

impl PartialEq for Groups {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.by_name == other.by_name
    }
}

impl Eq for Groups {}

impl Serialize for Groups {
    fn serialize<S: ser::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_name.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Groups {
    fn deserialize<D: de::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        BTreeMap::deserialize(deserializer).map(Self::from)
    }
}
