//! Takes a whole fleet through every stage, with a provider at which everything succeeds at once.

use reconciler_core::{
    desired::ClusterShape,
    effect::{Action, EffectOutcome, EffectReport, NodeManagerCommand},
    fold::{Fact, Verdict},
    id::{Fence, LogicalNodeId, OperationId, StepId},
    observed::{ClusterState, Endpoint, LeaseFacts, LeaseId, Pending, ProviderMetadata},
    reconcile::reconcile_some,
    time::Timestamp,
};

use crate::{
    baseline,
    fleet::NOW,
    report::{Report, median, timed},
};

/// An upper bound on the passes needed: one per stage, and a few for timers.
const PASSES_MAX: u32 = 32;

/// Brings every node of `shape` from nothing to stable, with incremental passes as in the driver.
pub(crate) fn run(shape: &ClusterShape, mut world: World) -> ClusterState {
    let mut state = ClusterState::default();
    let mut now = NOW;
    for group in shape.groups() {
        state.mark_group(&group.group, group.count);
    }
    for _ in 0..PASSES_MAX {
        state.mark_due(now);
        let dirty = state.take_dirty();
        let mut plan = reconcile_some(&state, shape, now, &dirty);
        for (group, change) in std::mem::take(&mut plan.rollouts) {
            applied(&mut state, Fact::Rollout { group, change }, now);
        }
        for (slot, transition) in plan.take_transitions() {
            applied(&mut state, Fact::Decided { slot, transition }, now);
        }
        for (slot, command) in plan.per_node {
            world.act(&mut state, slot, &command, now);
        }
        drop((state.take_notes(), state.take_settled()));
        if !state.has_dirty() {
            let Some(due) = state.next_due() else { return state };
            now = now.max(due);
        }
    }
    panic!("the fleet did not settle within {PASSES_MAX} passes")
}

fn applied(state: &mut ClusterState, fact: Fact, now: Timestamp) {
    assert_eq!(state.fold(fact, now), Verdict::Applied);
}

/// A provider at which everything succeeds.
pub(crate) struct World {
    leases: std::vec::IntoIter<LeaseId>,
    steps: u64,
    endpoint: Endpoint,
}

impl World {
    /// Prepares `n` lease ids, so that formatting them is not measured.
    pub(crate) fn new(n: u32) -> Self {
        let leases: Vec<_> = (0..n).map(|n| LeaseId::new(&format!("lease-{n}"))).collect();
        Self { leases: leases.into_iter(), steps: 0, endpoint: Endpoint::default() }
    }

    /// Folds the dispatch of a command and its success.
    fn act(
        &mut self,
        state: &mut ClusterState,
        slot: LogicalNodeId,
        action: &Action,
        now: Timestamp,
    ) {
        self.steps += 1;
        let step = StepId::new(self.steps);
        let record = state.record(&slot).expect("a record");
        let (attempt, kind) = (record.attempt, action.kind());
        let deadline = now.after(action.timeout(&record.policy));
        let (operation, key) = (OperationId::new(1), action.idempotency_key(attempt.uuid));
        let fence = Fence::new(1);
        let pending = Pending { operation, step, command: kind, key, fence, deadline };
        applied(state, Fact::Dispatched { slot: slot.clone(), attempt, pending }, now);
        let (result, inspection) = (Ok(self.outcome(action)), None);
        let report = EffectReport { step, slot, attempt, command: kind, result, look: inspection };
        applied(state, Fact::Reported(report), now);
    }

    fn outcome(&mut self, action: &Action) -> EffectOutcome {
        let command = match action {
            Action::Command(command) => command,
            Action::Hook(run) => return EffectOutcome::Hooked(run.point),
        };
        match command {
            NodeManagerCommand::CreateLease(_) => {
                let id = self.leases.next().expect("a lease for each node");
                let lease =
                    LeaseFacts { id, fence: Fence::new(1), handle: ProviderMetadata::default() };
                EffectOutcome::Leased { lease, endpoint: None }
            }
            NodeManagerCommand::LookupEndpoint(_) => {
                EffectOutcome::Endpoint(Some(self.endpoint.clone()))
            }
            NodeManagerCommand::StartBootstrap { .. } => {
                EffectOutcome::Started { workload: ProviderMetadata::default() }
            }
            NodeManagerCommand::BootstrapConvergenceObserved { .. } => EffectOutcome::Closed,
            NodeManagerCommand::CancelBootstrap { .. } => EffectOutcome::Cancelled,
            NodeManagerCommand::DestroyLease(_) => EffectOutcome::Released,
        }
    }
}

/// The total of all passes from nothing to a stable fleet, including the folds.
pub(crate) fn whole(report: &mut Report) {
    let n = 10_000;
    let shape = crate::fleet::shape(n, 1_000);
    let once = |world| timed(|| run(&shape, world));
    let each = median(5, || once(World::new(n))) / f64::from(n);
    report.against("all stages, 10k, per node", each, baseline::merge(n, 21), None);
}
