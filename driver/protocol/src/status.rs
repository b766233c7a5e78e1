//! The whole state of a run at one moment, as `GET /v1/status` and `status --json` give it.

use std::collections::{BTreeMap, BTreeSet};

use checkpoint::etcd::Denials;
use reconciler_core::{
    backup::NewestBackup,
    desired::{RunOutcome, Scheduled, ScheduledRun},
    id::{GroupId, LogicalNodeId, ProviderName},
    image::ImageLease,
    problem::Problem,
    reconcile::ErrorComparison,
    supply::ImageVerdict,
    time::Timestamp,
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};

use crate::{
    BundleView, CostView, Drivers, HostView, LimitsView, MaintenanceView, ResourceView, RunState,
    RunView, TraceExportView,
    history::{Deploying, HistoryEntry},
    resource::TrafficView,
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
    /// The groups that run from the working copy and have not loaded an edit. Only a command line
    /// knows them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edited: Vec<crate::history::Edited>,
}

impl Status {
    /// The status of a run that has only nodes and resources.
    pub fn new(view: RunView, resources: Vec<ResourceView>) -> Self {
        let placed = view
            .nodes
            .iter()
            .filter_map(|node| Some((node.slot.to_string(), node.location.as_deref()?.to_owned())));
        Self {
            locations: placed.collect_tree(),
            view,
            resources,
            cost: None,
            features: Features::default(),
            drivers: None,
            drivers_problem: None,
            etcd_denies: Denials::default(),
            stale: BTreeSet::new(),
            undeployed: Vec::new(),
            edited: Vec::new(),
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

/// The part of a [`Status`] that has no entry for each node, and so may be polled.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub resources: Vec<ResourceView>,
    pub features: Features,
}

/// The outputs and the rented machine of one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct JobView {
    pub slot: LogicalNodeId,
    /// The folder that its outputs are fetched to.
    pub outputs: Option<String>,
    pub fetched: Option<reconciler_core::job::Fetched>,
    /// The reason why the last transfer, or the last start of the machine, has failed.
    pub problem: Option<String>,
    pub machine: Option<MachineState>,
    pub price_per_hour: Option<crate::Dollars>,
    /// When an idle machine is destroyed, or else when its owner takes it back.
    pub until: Option<Timestamp>,
    /// Those of its trial in a `matrix`.
    #[serde(default, skip_serializing_if = "reconciler_core::job::Values::is_empty")]
    pub values: reconciler_core::job::Values,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback: Option<reconciler_core::job::Fallback>,
    /// The save that it got at its last start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resumed_from: Option<String>,
    /// The save from which it would resume, while it has not completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest_save: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<reconciler_core::job::Upload>,
    /// When its idle machine is stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stops_at: Option<Timestamp>,
    /// True while an `exec` or a forward keeps its machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_commands: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MachineState {
    InUse,
    /// Its job has ended, and it is still billed.
    Idle,
    Stopped,
    Released,
}

/// A test by `doctor` whose nodes are not confirmed gone.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ProviderTestView {
    pub provider: ProviderName,
    /// The name of its record in the journal.
    pub document: String,
    pub started_at: Timestamp,
    /// The reason that its nodes could not be destroyed.
    pub problem: Option<String>,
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
    pub schedules: Vec<ScheduleView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub jobs: Vec<JobView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub supply: Vec<ImageVerdict>,
    /// True if the run has a `[supply]` policy, but no driver that could have verdicts.
    #[serde(skip)]
    pub is_supply_unchecked: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub provider_tests: Vec<ProviderTestView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub support_bundles: Vec<BundleView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traces: Option<TraceExportView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deploying: Option<Deploying>,
    /// The tables and keys of the file whose changes wait until the new nodes have succeeded.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after_success: Vec<String>,
    /// The migrations that the restore of a volume has undone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub undone_migrations: Vec<String>,
    /// The latest release, if it ended during its preparation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub abandoned_release: Option<HistoryEntry>,
    /// The hosts whose gateways still serve, but with an old table.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub outdated_gateways: Vec<String>,
    /// The errors of new and old nodes, for the open updates and for finished ones that made them worse.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub update_errors: Vec<ErrorComparison>,
    /// The size of the files that nodes wrote into releases which no node runs any more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_behind_bytes: Option<u64>,
    /// The files of removed containers that were deleted, or that their volume lacks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing_files: Vec<executor_plugin::MissingFiles>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<Problem>,
    /// True if the run has domains, and no gateway serves them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_site_down: bool,
    /// True if the driver exits with the command that started it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_driver_temporary: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<HostView>,
    /// By service, and then with the newest release first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub traffic: Vec<TrafficView>,
}

impl Features {
    /// The state to show for a run whose nodes have the state `of_nodes`. Commands wait for the
    /// nodes alone, and report on the gateways afterwards.
    pub fn run_state(&self, of_nodes: RunState) -> RunState {
        if of_nodes == RunState::Converged && self.is_site_down { RunState::Held } else { of_nodes }
    }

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

/// A schedule with its next and its last runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ScheduleView {
    /// Written as `"job": NAME` or `"backup": VOLUME`.
    #[serde(flatten)]
    pub of: Scheduled,
    /// A cron pattern, or `manual`.
    pub schedule: String,
    pub timezone: Option<String>,
    /// `None` for a manual or stopped job. A time in the past waits for a driver.
    pub next_at: Option<Timestamp>,
    /// The same time for display, in the schedule's time zone.
    pub next: Option<String>,
    /// False during a run, and until its nodes are gone.
    pub idle: bool,
    /// A group on hold that the job waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_by: Option<GroupId>,
    /// The latest runs, newest first.
    pub runs: Vec<ScheduledRunView>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest_backup: Option<NewestBackup>,
    /// True for a backup that stops the services which write to its volume.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stops_nodes: bool,
    /// The nodes that are stopped for the open backup.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stopped: Vec<reconciler_core::id::LogicalNodeId>,
}

/// One run of a job, or one backup.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ScheduledRunView {
    pub number: u32,
    /// `None` if an operator asked for it.
    pub due_at: Option<Timestamp>,
    pub started_at: Option<Timestamp>,
    pub ended_at: Option<Timestamp>,
    /// `None` while it is running.
    pub outcome: Option<RunOutcome>,
    /// The cause of a failure, or the archive of a backup.
    pub detail: Option<String>,
    /// The number of firings that were skipped because it was still running.
    pub skipped: u32,
}

impl From<&ScheduledRun> for ScheduledRunView {
    fn from(run: &ScheduledRun) -> Self {
        let end = run.end.as_ref();
        Self {
            number: run.number,
            due_at: run.due,
            started_at: run.started,
            ended_at: end.map(|end| end.at),
            outcome: end.map(|end| end.outcome),
            detail: end.and_then(|end| end.detail.as_ref()).map(ToString::to_string),
            skipped: run.skipped,
        }
    }
}

impl ScheduledRunView {
    /// Its state, such as `run 3 failed after 2s: the workload exited with status 1`.
    pub fn summary(&self) -> String {
        let (number, detail) = (self.number, self.detail.as_ref().map(|it| format!(": {it}")));
        let Some(outcome) = self.outcome else { return format!("run {number} is in progress") };
        let length = self.ended_at.zip(self.started_at).map(|(end, start)| end.since(start));
        let length = length.map(|length| format!(" after {length}")).unwrap_or_default();
        let was =
            if matches!(outcome, RunOutcome::Replaced | RunOutcome::Stopped) { "was " } else { "" };
        format!("run {number} {was}{}{length}{}", outcome.as_str(), detail.unwrap_or_default())
    }
}
