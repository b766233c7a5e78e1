//! The state of a run as `--json` prints it.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::{CostView, ResourceView, RunView};
use reconciler_core::id::LogicalNodeId;
use serde::Serialize;

use super::features::Features;

/// The cost and the optional features.
#[derive(Default, Serialize)]
pub struct Extras {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cost: Option<CostView>,
    #[serde(flatten)]
    pub features: Features,
}

/// A run with its resources.
#[derive(Serialize)]
pub struct StatusJson<'a> {
    #[serde(flatten)]
    view: &'a RunView,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    resources: &'a [ResourceView],
    #[serde(flatten)]
    pub extras: Extras,
    /// The leader and the standbys of a run in etcd.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drivers: Option<driver_protocol::Drivers>,
    /// The location of each placed node.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    locations: BTreeMap<String, &'a str>,
    /// The slots that could not be inspected.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub stale: BTreeSet<LogicalNodeId>,
}

impl<'a> StatusJson<'a> {
    pub fn new(view: &'a RunView, resources: &'a [ResourceView]) -> Self {
        let placed =
            view.nodes.iter().filter_map(|it| Some((it.location_and_reason().0?, &it.slot)));
        let locations = placed.map(|(location, slot)| (slot.to_string(), location)).collect();
        Self {
            view,
            resources,
            extras: Extras::default(),
            drivers: None,
            locations,
            stale: BTreeSet::new(),
        }
    }
}
