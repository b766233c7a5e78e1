//! The whole state of a run at one moment, as `GET /v1/status` and `status --json` give it.

use std::collections::{BTreeMap, BTreeSet};

use checkpoint::etcd::Denials;
use reconciler_core::{id::LogicalNodeId, image::ImageLease, supply::ImageVerdict};
use serde::{Deserialize, Serialize};

use crate::{
    BundleView, CostView, Drivers, LimitsView, MaintenanceView, ResourceView, RunView,
    TraceExportView,
};

/// A run with its resources, its cost and its optional features. Empty parts are left out of the
/// JSON.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Status {
    #[serde(flatten)]
    pub view: RunView,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resources: Vec<ResourceView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cost: Option<CostView>,
    #[serde(flatten)]
    pub features: Features,
    /// The leader and the standbys of a run in etcd.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drivers: Option<Drivers>,
    /// The reason that the drivers of a run in etcd are unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drivers_problem: Option<String>,
    /// The calls that etcd denies to the drivers' user.
    #[serde(default, skip_serializing_if = "Denials::is_empty")]
    pub etcd_denies: Denials,
    /// The location of each placed node, by slot.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub locations: BTreeMap<String, String>,
    /// Without a driver, the slots that could not be inspected.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stale: BTreeSet<LogicalNodeId>,
    /// The groups whose working copy differs from their release. Only a command line knows them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undeployed: Vec<crate::history::Undeployed>,
}

impl Status {
    /// The status of a run that has only nodes and resources.
    pub fn new(view: RunView, resources: Vec<ResourceView>) -> Self {
        let placed = view
            .nodes
            .iter()
            .filter_map(|node| Some((node.slot.to_string(), node.location.as_deref()?.to_owned())));
        Self {
            locations: placed.collect(),
            view,
            resources,
            cost: None,
            features: Features::default(),
            drivers: None,
            drivers_problem: None,
            etcd_denies: Denials::default(),
            stale: BTreeSet::new(),
            undeployed: Vec::new(),
        }
    }

    /// Adds the outcome of [`query::Drivers`](crate::query::Drivers). The rest of a status is
    /// useful even while etcd does not respond.
    #[must_use]
    pub fn with_drivers(self, drivers: Result<Option<Drivers>, impl ToString>) -> Self {
        match drivers {
            Ok(drivers) => Self { drivers, ..self },
            Err(error) => Self { drivers_problem: Some(error.to_string()), ..self },
        }
    }
}

/// The state of the features that a run may not use.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Features {
    #[serde(flatten)]
    pub limits: LimitsView,
    /// The leases of rollback targets and open operations.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub image_leases: Vec<ImageLease>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<MaintenanceView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub supply: Vec<ImageVerdict>,
    /// True if the run has a `[supply]` policy, but no driver that could have verdicts.
    #[serde(skip)]
    pub is_supply_unchecked: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub support_bundles: Vec<BundleView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traces: Option<TraceExportView>,
}

impl Features {
    /// Selects [`Self::image_leases`] from all leases of a run.
    pub fn kept_images(mut leases: Vec<ImageLease>) -> Vec<ImageLease> {
        leases.retain(|lease| lease.remark().is_some());
        leases
    }

    /// The description of the file's deferred change, if there is one.
    pub fn deferral(&self) -> Option<&str> {
        Some(&self.maintenance.as_ref()?.deferred.as_ref()?.summary)
    }
}
