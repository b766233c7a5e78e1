//! The state of a run as `--json` prints it.

use std::collections::BTreeSet;

use driver::view::{CostView, ResourceView, RunView};
use reconciler_core::id::LogicalNodeId;
use serde::Serialize;

/// A run with its resources.
#[derive(Serialize)]
pub(crate) struct StatusJson<'a> {
    #[serde(flatten)]
    view: &'a RunView,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    resources: &'a [ResourceView],
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cost: Option<CostView>,
    /// The slots that could not be inspected.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) stale: BTreeSet<LogicalNodeId>,
}

impl<'a> StatusJson<'a> {
    pub(crate) const fn new(view: &'a RunView, resources: &'a [ResourceView]) -> Self {
        Self { view, resources, cost: None, stale: BTreeSet::new() }
    }
}
