//! The controller's components, and the access that the event loop has to them.

use std::sync::Arc;

use checkpoint::{model::event::Subject, store::Commit};
use driver_operations::{
    log_event::LogEvent,
    observed::fold,
    recorder::Recorder,
    table::{OperationContext, Operations},
};
use driver_planner::{
    desired::{Desired, FileChange},
    plan::planner::Planner,
    providers::ProviderInfo,
    state::{Mode, StateRef},
};
use executor_dispatch::Notice;
use reconciler_core::{
    desired::ClusterShape,
    effect::OwnedLease,
    fold::Fact,
    id::{Fence, LogicalNodeId, ProviderName},
    observed::ClusterState,
    reconcile::Shutdown,
    run_record::{PlanFence, RunFact},
    time::{Millis, Timestamp},
};

use super::{budget::Spend, resources::ResourceWork};
use crate::worklist::{Worklist, mark_all};

/// The state of a run between two passes.
pub struct Controller {
    /// The observed state. Records change only by folding facts.
    pub cluster: ClusterState,
    pub desired: Desired,
    pub providers: ProviderInfo,
    pub worklist: Worklist,
    pub resources: ResourceWork,
    pub spend: Spend,
    pub planner: Planner,
    pub operations: Operations,
    pub recorder: Recorder,
    pub mode: Mode,
}

impl Controller {
    pub const fn cluster(&self) -> &ClusterState {
        &self.cluster
    }

    pub const fn shape(&self) -> &Arc<ClusterShape> {
        self.desired.shape()
    }

    pub const fn desired(&self) -> &Desired {
        &self.desired
    }

    pub const fn providers(&self) -> &ProviderInfo {
        &self.providers
    }

    pub const fn worklist(&self) -> &Worklist {
        &self.worklist
    }

    pub const fn planner(&self) -> &Planner {
        &self.planner
    }

    pub const fn operations(&self) -> &Operations {
        &self.operations
    }

    pub const fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    pub const fn fence(&self) -> Fence {
        self.operations.fence()
    }

    pub fn is_driving(&self) -> bool {
        self.mode == Mode::Driving
    }

    pub const fn state(&self) -> StateRef<'_> {
        StateRef {
            cluster: &self.cluster,
            shape: self.desired.shape(),
            operations: &self.operations,
            providers: &self.providers,
            ledger: &self.spend.ledger,
            mode: self.mode,
            is_automatic: false,
        }
    }

    pub(super) fn operations_mut(&mut self) -> (&mut Operations, OperationContext<'_>) {
        let Self { cluster, desired, operations, recorder, .. } = self;
        (operations, OperationContext { cluster, shape: desired.shape(), recorder })
    }

    /// The next time at which a pass has work without new facts.
    pub fn next_due(&self) -> Option<Timestamp> {
        let times =
            [self.cluster.next_due(), self.worklist.requeue_at(), self.operations.next_check()];
        times.into_iter().flatten().chain(self.resources.due()).min()
    }

    /// Applies `fact` outside a pass. Returns true if it changed anything.
    pub fn fold(&mut self, fact: Fact, now: Timestamp) -> bool {
        fold(&mut self.cluster, fact, now)
    }

    /// Adds orphans that are known only from the journal's events.
    pub fn recall_orphans(&mut self, orphans: impl Iterator<Item = (ProviderName, OwnedLease)>) {
        self.cluster.recall_orphans(orphans);
    }

    /// Makes the next pass decide every slot.
    pub fn mark_all(&mut self) {
        mark_all(&mut self.cluster, self.desired.shape());
    }

    /// Starts to make decisions, for a request that needs no plan.
    pub(super) fn start_driving(&mut self) {
        if std::mem::replace(&mut self.mode, Mode::Driving) != Mode::Driving {
            self.mark_all();
        }
    }

    /// Stops making decisions, for a shutdown.
    pub const fn stop_driving(&mut self) {
        self.mode = Mode::ObserveOnly;
    }

    /// From now on, decides only the steps of `shutdown`.
    pub fn begin_shutdown(&mut self, shutdown: Shutdown) {
        self.worklist.shutdown = Some(shutdown);
    }

    /// The shutdown of the machine, once it has begun.
    pub const fn shutdown(&self) -> Option<&Shutdown> {
        self.worklist.shutdown.as_ref()
    }

    /// Postpones all deadlines by `gap`. The next pass journals them.
    pub fn skip_time(&mut self, gap: Millis, now: Timestamp) {
        self.recorder.mark_unwritten(self.cluster.skip_time(gap, now));
    }

    /// Puts `fence` in plan hashes, so that a plan which was made under it stays valid.
    pub const fn plan_under(&mut self, fence: Fence) {
        self.planner.set_fence(fence);
    }

    /// Lets earlier plans outlast a driver that only observes. The next commit stores that.
    pub fn keep_plans_valid(&mut self) {
        if !self.is_driving() {
            let kept = PlanFence { driver: self.fence(), plans: self.planner.fence() };
            self.cluster.fold_run_record(RunFact::PlanFence(kept));
        }
    }

    /// Makes the next pass journal the record of `slot` again.
    pub fn mark_unwritten(&mut self, slot: LogicalNodeId) {
        self.recorder.mark_unwritten([slot]);
    }

    /// True if a record has a change that only the next pass puts into a commit.
    pub fn has_unwritten_records(&self) -> bool {
        self.cluster.has_dirty() || self.recorder.has_unwritten_slots()
    }

    /// Queues events from the dispatcher for the next commit.
    pub fn add_notices(&mut self, notices: impl IntoIterator<Item = Notice>) {
        self.recorder.add_notices(notices);
    }

    /// Returns a commit that holds only one event about the run.
    pub fn record_event(&mut self, kind: &'static str, text: &str, now: Timestamp) -> Commit {
        let mut commit = Commit { at: now, ..Commit::default() };
        self.recorder.record(Subject::Run, kind, text, now, &mut commit);
        commit
    }

    /// Returns a commit that holds only this event.
    pub fn record_alone(
        &mut self,
        subject: Subject,
        kind: &'static str,
        text: &str,
        now: Timestamp,
    ) -> Commit {
        let mut commit = Commit { at: now, ..Commit::default() };
        self.recorder.record(subject, kind, text, now, &mut commit);
        commit
    }

    /// Takes the data of the events of `commit`, which was just built.
    pub fn take_event_data(&mut self, commit: &Commit) -> Option<checkpoint::store::ResourceWrite> {
        self.recorder.take_event_data(commit)
    }

    /// Takes the events to log once the commit that was just built is durable.
    pub fn take_log_events(&mut self) -> Vec<LogEvent> {
        self.recorder.take_log_events()
    }

    /// See [`Desired::compare_file`].
    pub fn compare_file(
        &mut self,
        shape: &ClusterShape,
        digest: &str,
        now: Timestamp,
    ) -> FileChange {
        self.desired.compare_file(shape, digest, now)
    }

    /// See [`Desired::forget_file_if_down`].
    pub fn forget_file_if_down(&mut self) {
        self.desired.forget_file_if_down();
    }
}
