//! The immutable snapshot that faces read: publishing it costs the number of groups, not of nodes.

use std::{collections::BTreeMap, sync::Arc};

use checkpoint::model::record::ShapeSource;
use reconciler_core::{
    desired::ClusterShape,
    id::{Fence, LogicalNodeId, PassNumber},
    observed::{ClusterState, NodeRecord, Shared},
    reconcile::{ConvergenceStatus, Outlook, ReconcilePlan, outlook, standing},
    time::Timestamp,
};

use crate::{
    controller::{Controller, history::History, metrics::Totals, warnings::as_drift},
    view::{DriftView, DriverView, FileView, OrphanView, RunState},
};

/// What a driver shows at one moment.
#[derive(Clone, Debug)]
pub struct Snapshot {
    pub(crate) cluster: ClusterState,
    pub(crate) shape: Arc<ClusterShape>,
    pub(crate) source: Option<ShapeSource>,
    /// Who that was.
    pub(crate) who: Option<Arc<str>>,
    pub(crate) history: History,
    pub(crate) driver: Option<DriverView>,
    pub(crate) file: Option<Arc<FileView>>,
    pub(crate) pass: PassNumber,
    pub(crate) at: Timestamp,
    pub(crate) due: Option<Timestamp>,
    /// Effects on their way at once, at most.
    pub(crate) parallelism: u32,
    /// Slots whose lease waits for something to become free, and for what.
    pub(crate) short: Arc<BTreeMap<LogicalNodeId, String>>,
    /// The latest warnings of the providers.
    pub(crate) warnings: crate::controller::warnings::Warnings,
    /// True while something that was begun may still change what is known: a look, a report, a step.
    pub(crate) under_way: bool,
    /// True while what serves after a way back is still to be looked at.
    pub(crate) proving: bool,
    /// True once every provider was looked at.
    pub(crate) observed: bool,
    /// What was done so far, in numbers.
    pub(crate) totals: Totals,
    /// Without a driver: the resources without a record that one told of last.
    pub(crate) remembered: Vec<OrphanView>,
}

impl Snapshot {
    /// The state of a run that has no driver.
    pub(crate) fn unattended(controller: &Controller, now: Timestamp) -> Self {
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
            short: Arc::default(),
            warnings: Arc::default(),
            under_way: false,
            proving: false,
            observed: false,
            totals: recorder.totals().clone(),
            remembered: Vec::new(),
        }
    }

    /// The state of a run whose driver has work in progress and has not observed the providers.
    pub(crate) fn live(controller: &Controller, driver: &DriverView, now: Timestamp) -> Self {
        let shortages = controller.worklist().shortages().iter();
        let shortages = shortages.map(|(slot, shortage)| (slot.clone(), shortage.to_string()));
        Self {
            driver: Some(driver.clone()),
            due: controller.next_due(),
            short: Arc::new(shortages.collect()),
            under_way: true,
            proving: controller
                .operations()
                .is_checking_rollback(controller.cluster(), controller.shape()),
            ..Self::unattended(controller, now)
        }
    }

    /// True once every provider was asked what it holds: from then on the driver decides.
    pub const fn has_looked(&self) -> bool {
        self.observed
    }

    /// How long from `now` on until the first node that backs off is tried again; nothing if none does. Costs the
    /// number of nodes.
    pub fn retry_in(&self, now: Timestamp) -> Option<std::time::Duration> {
        let records = self.cluster.groups().flat_map(|(_, group)| group.records());
        let until = |record: &Shared<NodeRecord>| record.backoff.not_before.filter(|at| *at > now);
        let first = records.filter_map(until).min();
        first.map(|at| std::time::Duration::from_millis(at.since(now).get()))
    }

    /// The counts alone: costs the number of groups.
    pub fn standing(&self) -> ConvergenceStatus {
        let standing = standing(&self.cluster, &self.shape);
        ConvergenceStatus { converged: standing.converged && !self.is_rolled_back(), ..standing }
    }

    fn is_rolled_back(&self) -> bool {
        self.shape.failed_updates().next().is_some()
    }

    /// The live generation.
    pub fn generation(&self) -> reconciler_core::id::Generation {
        self.shape.generation
    }

    /// The last pass that did something.
    pub const fn pass(&self) -> PassNumber {
        self.pass
    }

    /// How the run stands: costs the number of groups if it is as it should be, else that of nodes.
    pub fn state(&self) -> RunState {
        if self.driver.is_some() && self.is_settled() && self.standing().converged {
            return RunState::Converged;
        }
        self.state_by(&self.outlook(&self.decided()))
    }

    /// What is not as it should be, by the decisions of `plan`.
    pub(crate) fn outlook(&self, plan: &ReconcilePlan) -> Outlook {
        outlook(&self.cluster, &self.shape, plan, self.at)
    }

    pub(crate) fn state_by(&self, outlook: &Outlook) -> RunState {
        if self.driver.is_none() {
            RunState::Unattended
        } else if outlook.outstanding.is_empty() && self.is_settled() {
            if self.is_rolled_back() { RunState::Held } else { RunState::Converged }
        } else if outlook.is_stuck() && !self.under_way && !self.proving {
            RunState::Held
        } else {
            RunState::Converging
        }
    }

    /// True if nothing is left to be looked at: before the first look, what is known says nothing about what is there.
    const fn is_settled(&self) -> bool {
        self.observed && !self.proving
    }

    /// The digest-free facts that a face needs to look a slot up.
    pub fn cluster(&self) -> &ClusterState {
        &self.cluster
    }

    /// The live shape.
    pub fn shape(&self) -> &Arc<ClusterShape> {
        &self.shape
    }

    /// The driver's fence, if one drives.
    pub fn fence(&self) -> Option<Fence> {
        self.driver.as_ref().map(|driver| driver.fence)
    }
}

impl Snapshot {
    /// The warnings as drift.
    pub(crate) fn warning_drift(&self) -> Vec<DriftView> {
        as_drift(self.warnings.values().flatten(), &self.cluster, &self.shape)
    }
}
