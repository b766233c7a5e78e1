//! The immutable snapshot that clients read. Publishing one takes time proportional to the number
//! of groups, not nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use checkpoint::model::record::ShapeSource;
use driver_operations::{history::History, metrics::Totals, rollback::Check};
use driver_planner::warnings::as_drift;
use driver_protocol::{DriftView, DriverView, FileView, OrphanView, RunState};
use reconciler_core::{
    cost::Ledger,
    desired::{ClusterShape, RunNodeGroupSpec},
    id::{Fence, LogicalNodeId, PassNumber, ProviderName},
    observed::{ClusterState, NodeRecord, Shared, Unconfirmed},
    reconcile::{
        ConvergenceStatus, Outlook, OutstandingResource, Pass, WaitsFor, Why, resource_outlook,
        standing,
    },
    supply::ImageVerdict,
    time::Timestamp,
    tree::CollectTree as _,
};

use crate::Controller;

/// The state of a run at one moment.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the conditions are independent")]
pub struct Snapshot {
    #[doc(hidden)]
    pub cluster: ClusterState,
    #[doc(hidden)]
    pub shape: Arc<ClusterShape>,
    #[doc(hidden)]
    pub source: Option<ShapeSource>,
    /// The requester who last changed the shape.
    #[doc(hidden)]
    pub who: Option<Arc<str>>,
    #[doc(hidden)]
    pub history: History,
    #[doc(hidden)]
    pub driver: Option<DriverView>,
    #[doc(hidden)]
    pub file: Option<Arc<FileView>>,
    #[doc(hidden)]
    pub pass: PassNumber,
    #[doc(hidden)]
    pub at: Timestamp,
    #[doc(hidden)]
    pub due: Option<Timestamp>,
    /// The maximum number of effects in flight.
    #[doc(hidden)]
    pub parallelism: u32,
    /// The slots that wait for capacity, each with a description of the shortage.
    #[doc(hidden)]
    pub shortages: Arc<BTreeMap<LogicalNodeId, String>>,
    /// The providers whose nodes are on the machine of another driver.
    #[doc(hidden)]
    pub elsewhere: BTreeSet<ProviderName>,
    /// The latest warnings of the providers.
    #[doc(hidden)]
    pub warnings: driver_planner::warnings::Warnings,
    /// A problem of the etcd cluster that has the journal.
    #[doc(hidden)]
    pub store_warning: Option<Arc<DriftView>>,
    /// The receivers of `[notify]` to which deliveries fail.
    #[doc(hidden)]
    pub notify_warnings: Vec<DriftView>,
    /// The clusters whose objects could not be checked or repaired.
    #[doc(hidden)]
    pub cluster_warnings: Vec<DriftView>,
    /// The state of the domains. Without it, readers use the file that the last driver wrote.
    #[doc(hidden)]
    pub gateways: Option<Arc<executor_proxy::gateway_status::GatewayStatus>>,
    /// True while an inspection, a queued fact or a next step may still change the state.
    #[doc(hidden)]
    pub in_progress: bool,
    /// True while a rollback or a node's health is being verified, or a changed config file is about to
    /// be applied.
    #[doc(hidden)]
    pub verifying: bool,
    /// The probes that have no result yet under this driver, or in their present form.
    #[doc(hidden)]
    pub unconfirmed: Vec<Check>,
    /// True while a request waits for a listing or an inspection.
    #[doc(hidden)]
    pub has_waiting_plans: bool,
    /// True if the driver exits with the command that started it.
    #[doc(hidden)]
    pub is_temporary: bool,
    /// True once every provider has been observed.
    #[doc(hidden)]
    pub observed: bool,
    #[doc(hidden)]
    pub driving: bool,
    #[doc(hidden)]
    pub totals: Totals,
    #[doc(hidden)]
    pub ledger: Ledger,
    #[doc(hidden)]
    pub verdicts: Arc<Vec<ImageVerdict>>,
    /// The groups as they were before the operations that are open.
    #[doc(hidden)]
    pub undo: Vec<Arc<RunNodeGroupSpec>>,
    /// Without a driver, the orphans that the last driver reported.
    #[doc(hidden)]
    pub remembered: Vec<OrphanView>,
    /// The result of [`Self::shape`] for a run with schedules.
    #[doc(hidden)]
    pub shape_with_firings: OnceLock<Arc<ClusterShape>>,
}

impl Snapshot {
    /// The state of a run that has no driver.
    #[doc(hidden)]
    pub fn unattended(controller: &Controller, now: Timestamp) -> Self {
        let (desired, recorder) = (controller.desired(), controller.recorder());
        Self {
            cluster: controller.cluster().snapshot(),
            shape: Arc::clone(desired.shape()),
            source: desired.source(),
            who: desired.who().cloned(),
            history: recorder.history().clone(),
            driver: None,
            file: None,
            pass: recorder.last_pass(),
            at: now,
            due: None,
            parallelism: controller.providers().parallelism(),
            shortages: Arc::default(),
            elsewhere: controller.providers().backends().elsewhere(),
            warnings: Arc::default(),
            store_warning: None,
            notify_warnings: Vec::new(),
            cluster_warnings: Vec::new(),
            gateways: None,
            in_progress: false,
            verifying: false,
            unconfirmed: Vec::new(),
            has_waiting_plans: false,
            is_temporary: false,
            observed: false,
            driving: false,
            totals: recorder.totals().clone(),
            ledger: controller.ledger().clone(),
            shape_with_firings: OnceLock::new(),
            verdicts: Arc::clone(recorder.verdicts()),
            undo: controller.operations().undo().cloned().collect(),
            remembered: Vec::new(),
        }
    }

    /// The state of a run whose driver has work in progress and has not observed the providers.
    #[doc(hidden)]
    pub fn live(controller: &Controller, driver: &DriverView, now: Timestamp) -> Self {
        let shortages = controller.worklist().shortages().iter();
        let shortages = shortages.map(|(slot, shortage)| (slot.clone(), shortage.to_string()));
        Self {
            driver: Some(driver.clone()),
            due: controller.next_due(),
            shortages: Arc::new(shortages.collect_tree()),
            in_progress: true,
            driving: controller.is_driving(),
            verifying: controller
                .operations()
                .is_checking_rollback(controller.cluster(), controller.shape()),
            ..Self::unattended(controller, now)
        }
    }

    /// True if a driver reconciles the run, and false while it waits for its first confirmation.
    pub const fn is_driving(&self) -> bool {
        self.driving
    }

    /// True once the driver has listed every provider. It makes no decision before that.
    pub const fn has_observed(&self) -> bool {
        self.observed
    }

    /// The time from `now` until the first node in backoff is retried, if there is one. Takes time
    /// proportional to the number of nodes.
    pub fn retry_in(&self, now: Timestamp) -> Option<std::time::Duration> {
        let records = self.cluster.groups().flat_map(|(_, group)| group.records());
        let until = |record: &Shared<NodeRecord>| record.backoff.not_before.filter(|at| *at > now);
        let first = records.filter_map(until).min();
        first.map(|at| std::time::Duration::from_millis(at.since(now).get()))
    }

    /// The node counts, and whether the run has converged. Takes time proportional to the number of
    /// groups.
    pub fn standing(&self) -> ConvergenceStatus {
        let standing = standing(&self.cluster, &self.shape);
        ConvergenceStatus { converged: standing.converged && !self.is_overruled(), ..standing }
    }

    /// True if the driver rolled an update back or emptied an expired group.
    fn is_overruled(&self) -> bool {
        self.shape.failed_updates().next().is_some()
            || self.shape.budget().expiry.withheld().next().is_some()
    }

    /// The live generation.
    pub fn generation(&self) -> reconciler_core::id::Generation {
        self.shape.generation
    }

    /// The last pass that changed something.
    pub const fn pass(&self) -> PassNumber {
        self.pass
    }

    /// The overall state of the run. Takes time proportional to the number of groups if it has
    /// converged, and of nodes otherwise.
    pub fn state(&self) -> RunState {
        if self.driver.is_some() && self.is_settled() && self.standing().converged {
            return RunState::Converged;
        }
        self.state_by(&self.outlook(&self.decided()))
    }

    /// The outstanding work, according to the decisions in `pass`.
    pub(crate) fn outlook(&self, pass: &Pass) -> Outlook {
        pass.outlook(&self.cluster, &self.shape, self.at)
    }

    /// The volumes, networks and services that are not steady.
    pub(crate) fn outstanding_resources(&self) -> Vec<OutstandingResource> {
        resource_outlook(&self.cluster, &self.shape, self.at)
    }

    pub(crate) fn state_by(&self, outlook: &Outlook) -> RunState {
        let resources = self.outstanding_resources();
        let has_removals = !self.cluster.run_record().removals.is_empty();
        let is_done = outlook.outstanding.is_empty() && resources.is_empty() && !has_removals;

        // A listing that fails neither holds the run nor hides a hold: the next one may succeed.
        let nodes = outlook.outstanding.iter().filter(|one| !matches!(one.why, Why::Unobserved(_)));
        let removals = self.cluster.unconfirmed_removals().filter_map(|(_, reason)| match reason {
            Unconfirmed::Pending => Some(WaitsFor::Itself),
            Unconfirmed::Unreachable(_) => Some(WaitsFor::Person),
            Unconfirmed::Failed(_) => None,
        });
        let parties =
            nodes.map(|one| one.waits_for).chain(resources.iter().map(|one| one.waits_for));
        let parties: Vec<WaitsFor> = parties.chain(removals).collect();
        let is_stuck = !parties.is_empty() && !parties.contains(&WaitsFor::Itself);

        if self.driver.is_none() {
            RunState::Unattended
        } else if is_done && self.is_settled() {
            if self.is_overruled() { RunState::Held } else { RunState::Converged }
        } else if is_stuck && !self.in_progress && !self.verifying {
            RunState::Held
        } else {
            RunState::Converging
        }
    }

    /// True if the providers have been observed and no check is open. Until then, the records may
    /// not reflect reality.
    const fn is_settled(&self) -> bool {
        self.observed && !self.verifying && self.unconfirmed.is_empty()
    }

    /// True if the last try of an awaited probe had no result, and no agent is about to reconnect.
    ///
    /// Like a provider that cannot be listed, that may last, so it hides no hold.
    #[doc(hidden)]
    pub fn cannot_run(&self, check: &Check) -> bool {
        let record = self.cluster.record(&check.slot);
        let node = record.and_then(|record| record.of_attempt(check.attempt));
        let Some((node, kind)) = node.zip(check.probe) else { return false };

        !node.has_agent() && node.probe_status(kind).is_some_and(|status| status.trouble.is_some())
    }

    /// The observed state, with the record of each slot.
    pub fn cluster(&self) -> &ClusterState {
        &self.cluster
    }

    /// The live shape.
    pub fn shape(&self) -> &Arc<ClusterShape> {
        let record = self.cluster.run_record();
        if record.timetable.subjects().next().is_none() {
            return &self.shape;
        }
        // Released programs read the firings from it.
        self.shape_with_firings.get_or_init(|| Arc::new(record.carried_by(&self.shape)))
    }

    /// The driver's fence, or `None` if the run has no driver.
    pub fn fence(&self) -> Option<Fence> {
        self.driver.as_ref().map(|driver| driver.fence)
    }
}

impl Snapshot {
    /// The warnings as drift.
    pub(crate) fn warning_drift(&self) -> Vec<DriftView> {
        let mut drift =
            as_drift(self.warnings.values().flatten(), &self.cluster, &self.shape, &self.shape);
        drift.extend(self.supply_drift());
        drift.extend(self.notify_warnings.iter().chain(&self.cluster_warnings).cloned());
        drift
    }
}
