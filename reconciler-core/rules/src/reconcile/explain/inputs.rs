//! The inputs of an explanation, which are the same that the rules read.

use alloc::string::String;

use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::LogicalNodeId,
    observed::{AttemptSide, ClusterState, GroupState, NodeRecord},
    time::Timestamp,
};

/// The observed and desired state of one attempt.
pub(crate) struct ExplainInputs<'a> {
    pub(crate) slot: &'a LogicalNodeId,
    pub(crate) record: Option<&'a NodeRecord>,
    pub(crate) state: Option<&'a GroupState>,
    pub(crate) group: Option<&'a RunNodeGroupSpec>,
    pub(crate) observed: &'a ClusterState,
}

impl<'a> ExplainInputs<'a> {
    /// The inputs for the current or the surge attempt of `slot`.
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

/// The value of a fact in an [`Explanation`](super::node::Explanation).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Known {
    /// Text.
    Text(String),
    /// A number.
    Count(u64),
    /// A point in time.
    At(Timestamp),
}
