//! What a slot is explained from: the same that the ladder reads.

use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::LogicalNodeId,
    observed::{AttemptSide, ClusterState, GroupState, NodeRecord},
};

/// All that is known of one slot where it is explained.
pub(crate) struct ExplainInputs<'a> {
    pub(crate) slot: &'a LogicalNodeId,
    pub(crate) record: Option<&'a NodeRecord>,
    pub(crate) state: Option<&'a GroupState>,
    pub(crate) group: Option<&'a RunNodeGroupSpec>,
    pub(crate) observed: &'a ClusterState,
}

impl<'a> ExplainInputs<'a> {
    /// What is known of the attempt on one side of `slot`.
    pub(crate) fn of(
        slot: &'a LogicalNodeId,
        side: AttemptSide,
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
