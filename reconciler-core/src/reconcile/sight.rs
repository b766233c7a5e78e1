//! What a slot is explained from: the same that the ladder reads.

use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::LogicalNodeId,
    observed::{ClusterState, GroupState, NodeRecord, Side},
};

/// All that is known of one slot where it is explained.
pub(super) struct Sight<'a> {
    pub(super) slot: &'a LogicalNodeId,
    pub(super) record: Option<&'a NodeRecord>,
    pub(super) state: Option<&'a GroupState>,
    pub(super) group: Option<&'a RunNodeGroupSpec>,
    pub(super) observed: &'a ClusterState,
}

impl<'a> Sight<'a> {
    /// What is known of the attempt on one side of `slot`.
    pub(super) fn of(
        slot: &'a LogicalNodeId,
        side: Side,
        observed: &'a ClusterState,
        desired: &'a ClusterShape,
    ) -> Self {
        Self {
            record: observed.record(slot).and_then(|record| record.side(side)),
            state: observed.group(&slot.group).map(AsRef::as_ref),
            group: desired.group(&slot.group).map(AsRef::as_ref),
            slot,
            observed,
        }
    }
}
