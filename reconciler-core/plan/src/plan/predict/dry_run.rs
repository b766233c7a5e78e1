//! The dry run behind a plan. It reconciles a predicted state in which every effect succeeds and
//! time jumps to the next deadline, until nothing is left to do.

use alloc::{collections::BTreeMap, string::ToString, vec::Vec};

use super::{
    assumptions::Predicted,
    error::ProjectError,
    probes::{any_awaits, awaits_agent_or_probe, success_facts},
};
use crate::{
    cost::Forecast,
    desired::{GroupKind, Policy},
    drift::{Drift, refusals},
    effect::{Action, CommandKind, EffectReport, ExitStatus, HookSight, Inspection, WorkloadState},
    fold::{Fact, Verdict},
    id::{GroupId, IdempotencyKey, LogicalNodeId, OperationId, StepId},
    limits,
    observed::{AttemptSide, ClusterState, NodeRecord, Pending, ProviderMetadata, Slots},
    plan::{
        blocked::{finished_at_old_revision, is_blocking},
        change,
        change::Change,
        graph::{dependency_edges::DependencyEdges, order::in_order},
        header::{PlanHeader, PlanInput, Scope, counts, slots},
        impact::{Impact, Impacts},
        inverse,
        lifecycle::LifecyclePlan,
        step::{Condition, PlanStep},
        stored::{Specs, hash_plan},
    },
    reconcile::{Parked, Pass, Reason, decide_some, standing},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// Plans the change from `observed` to the target shape.
///
/// # Errors
///
/// Refuses to change a group in which a slot's identity, state or fence is uncertain. The exception
/// is a group that is removed entirely: that slot is then left alone and the others are destroyed.
/// Also fails if the predicted state does not converge, which is a bug in the reconciler.
pub fn project(
    observed: &ClusterState,
    input: &PlanInput<'_>,
    scope: Scope<'_>,
    now: Timestamp,
) -> Result<LifecyclePlan, ProjectError> {
    predict(observed, input, scope, now).map(|(plan, ..)| plan)
}

/// Makes a plan, and returns it with its cost and the state that it leads to.
pub(in crate::plan) fn predict(
    observed: &ClusterState,
    input: &PlanInput<'_>,
    scope: Scope<'_>,
    now: Timestamp,
) -> Result<(LifecyclePlan, Forecast, ClusterState), ProjectError> {
    let slots = slots(observed, input, scope);
    let implied = slots.iter().filter_map(|slot| change::of_slot(&slot, observed, input.target));
    let mut changes: Vec<Change> = implied.collect();
    let mut dry_run = DryRun::new(observed, input, slots);
    dry_run.run(now)?;
    if let Scope::All = scope {
        refuse_blocking_drift(observed, input, &dry_run.steps)?;
    }
    let header = PlanHeader::new(observed, input, scope);
    dry_run.unblock_finished(observed, &mut changes);
    dry_run.impacts.leave_out(dry_run.blocked.keys(), observed, &dry_run.state);
    let specs = dry_run.specs;
    let steps = in_order(dry_run.steps).map_err(ProjectError::Graph)?;
    let impacts: Vec<Impact> = dry_run.impacts.finish(&dry_run.state, input.target).collect();
    let hash = hash_plan(&header, &specs, &steps, &impacts);
    let blocked = dry_run.blocked.into_iter().collect();
    let counts = counts(input);
    let cost = dry_run.cost.finish(observed, &dry_run.state);
    let plan = LifecyclePlan { header, specs, steps, changes, blocked, impacts, counts, hash };
    Ok((plan, cost, dry_run.state))
}

fn refuse_blocking_drift(
    observed: &ClusterState,
    input: &PlanInput<'_>,
    steps: &[PlanStep],
) -> Result<(), ProjectError> {
    let stepped = |group: &GroupId| steps.iter().any(|step| step.slot.group == *group);
    let edited = |group: &GroupId| input.base.group(group) != input.target.group(group);
    let stays = |group: &GroupId| input.target.group(group).is_some_and(|spec| spec.count > 0);
    // A driver that waits for its first plan already holds the fence after the plan's.
    let fence = input.fence.next();
    let blocking = refusals(observed, Some(fence)).into_iter();
    let blocking = blocking.filter(|(group, _)| stays(group) && (edited(group) || stepped(group)));
    let drifts: Vec<Drift> = blocking.map(|(_, drift)| drift).collect();
    if drifts.is_empty() { Ok(()) } else { Err(ProjectError::Refused { drifts }) }
}

/// The idempotency key of a predicted request, which is never sent.
const UNSENT: IdempotencyKey = IdempotencyKey::from_bytes([0; 32]);

/// The usual number of steps from an empty slot to a ready node. Used to reserve capacity.
const STEPS_PER_NODE: usize = 4;

struct DryRun<'a> {
    state: ClusterState,
    input: &'a PlanInput<'a>,
    work: Slots,
    /// False if no node belongs to a job, which skips the search for jobs.
    has_jobs: bool,
    /// Slots whose job is running.
    jobs: Slots,
    /// False if no node waits for an agent or a probe, which skips the search for them.
    has_probes: bool,
    /// Slots that wait for an agent or a probe.
    probed: Slots,
    parked: Parked,
    steps: Vec<PlanStep>,
    specs: Specs,
    dependencies: DependencyEdges<'a>,
    blocked: BTreeMap<LogicalNodeId, Reason>,
    predicted: Predicted,
    impacts: Impacts,
    cost: Forecast,
}

impl<'a> DryRun<'a> {
    fn new(observed: &ClusterState, input: &'a PlanInput<'a>, work: Slots) -> Self {
        let job = |policy: &Policy| policy.kind == GroupKind::Job;
        Self {
            has_jobs: input.target.groups().any(|group| job(&group.policy))
                || observed.records_of(&work).any(|record| job(&record.policy)),
            jobs: matching(observed, &work, is_running_job),
            has_probes: any_awaits(observed, input.target, &work),
            probed: matching(observed, &work, awaits_agent_or_probe),
            state: observed.predicted(&work),
            steps: Vec::with_capacity(work.len().saturating_mul(STEPS_PER_NODE)),
            work,
            input,
            parked: Parked::default(),
            specs: Specs::new(),
            dependencies: DependencyEdges::new(input.base, input.target),
            blocked: BTreeMap::new(),
            predicted: Predicted::new(input.fence),
            impacts: Impacts::new(observed, input.target),
            cost: Forecast::default(),
        }
    }

    fn run(&mut self, start: Timestamp) -> Result<(), ProjectError> {
        let slots = u64::try_from(self.work.len()).unwrap_or(u64::MAX).saturating_add(1);
        // A slot may start a candidate and also remove the attempt that it replaces.
        let attempts = slots.saturating_mul(2);
        let rounds = attempts.saturating_mul(limits::PROJECTION_ROUNDS_PER_SLOT);
        let mut now = start;
        self.finish_pending(now);
        for _ in 0..rounds {
            if self.round(now)
                || self.recall_results(now)
                || self.finish_probes(now)
                || self.finish_jobs(now)
            {
                continue;
            }
            // Nothing changed, so jump to the next deadline.
            let Some(due) = self.state.next_due().filter(|_| !self.has_converged()) else {
                return Ok(());
            };
            now = now.max(due);
            self.state.mark_due(now);
            self.queue_changed();
        }
        let slot = self.work.iter().next().map(|slot| slot.to_string()).unwrap_or_default();
        Err(ProjectError::NeverSettles { rounds, slot })
    }

    /// True if the run has converged. After that nodes only become stable, which takes no step.
    fn has_converged(&self) -> bool {
        let target = self.input.target;
        target.groups().all(|group| group.power.is_plain())
            && standing(&self.state, target).converged
    }

    /// Unblocks the slots that took their steps and only keep an outdated revision.
    fn unblock_finished(&mut self, observed: &ClusterState, changes: &mut [Change]) {
        if self.blocked.is_empty() {
            return;
        }
        let kept = finished_at_old_revision(&self.steps, &self.state, self.input.target);
        self.blocked.retain(|slot, _| !kept.contains(slot));
        for change in changes.iter_mut().filter(|change| kept.contains(&change.slot)) {
            change.keep_revision(observed, self.input.target);
        }
    }

    /// Queues the slots that changed for the next round.
    fn queue_changed(&mut self) {
        self.work.merge(self.state.take_dirty());
    }

    /// Runs one pass on the predicted state. Returns true if anything changed.
    fn round(&mut self, now: Timestamp) -> bool {
        self.parked.release(&self.state, self.input.target, &mut self.work);
        let Pass { mut plan, waits, .. } =
            decide_some(&self.state, self.input.target, now, &self.work);
        self.work = plan.waiting.drain(..).collect();
        self.parked.park(&mut plan.parked);
        for (slot, reason) in &plan.reasons {
            if is_blocking(&reason.rung, waits.behind(slot, &reason.rung)) {
                self.blocked.insert(slot.clone(), reason.clone());
            } else {
                self.blocked.remove(slot);
            }
        }
        for (group, change) in core::mem::take(&mut plan.rollouts) {
            self.fold(Fact::Rollout { group, change }, now);
        }
        for (slot, transition) in plan.take_transitions() {
            self.fold(Fact::Decided { slot, transition }, now);
        }
        let present =
            plan.per_node.iter().map(|(slot, command)| (slot, AttemptSide::Present, command));
        let second =
            plan.per_second.iter().map(|(slot, command)| (slot, AttemptSide::Second, command));
        for (slot, side, command) in present.chain(second) {
            self.succeed(slot, side, command, now);
        }
        self.impacts.observe(&self.state);
        self.cost.observe(&self.state);
        let inspected = !plan.second_looks.is_empty();
        plan.second_looks.iter().for_each(|slot| self.inspect_surge(slot, now));
        self.state.forget_deadlines();
        let changed = self.state.take_dirty();
        // This can be true although no slot acted: the start or end of an update may release a
        // hold.
        let moved = !changed.is_empty();
        if self.has_probes {
            self.probed.merge(matching(&self.state, &changed, awaits_agent_or_probe));
        }
        if self.has_jobs {
            self.jobs.merge(matching(&self.state, &changed, is_running_job));
        }
        self.work.merge(changed);
        moved || inspected
    }

    /// Predicts a successful inspection of a slot's surge attempt.
    fn inspect_surge(&mut self, slot: &LogicalNodeId, now: Timestamp) {
        let second = self.state.record(slot).and_then(|record| record.side(AttemptSide::Second));
        let Some((attempt, lease)) =
            second.and_then(|r| Some((r.attempt, r.stage.lease()?.clone())))
        else {
            return;
        };
        let workload = WorkloadState::Running { workload: ProviderMetadata::default() };
        let hook = HookSight::Untold;
        let inspection = Inspection::Present { lease, endpoint: None, workload, hook };
        let (slot, visibility) = (slot.clone(), Millis::ZERO);
        let fact = Fact::Looked { slot, attempt, look: inspection, visibility, idle: None };
        let _seen = self.state.fold(fact, now);
    }

    /// Lets agents join and probes pass, once nothing else is left to do. Returns true if any did.
    fn finish_probes(&mut self, now: Timestamp) -> bool {
        let slots = core::mem::take(&mut self.probed);
        let passed = success_facts(&self.state, &slots);
        for fact in &passed {
            self.fold(fact.clone(), now);
        }
        self.queue_changed();
        !passed.is_empty()
    }

    /// Completes the jobs whose work is done already. Returns true if there were any.
    fn recall_results(&mut self, now: Timestamp) -> bool {
        if self.input.target.origin().job_runs.is_empty() {
            return false;
        }
        let recalls = crate::job::recalls(&self.state, self.input.target);
        for recall in &recalls {
            let _applied = self.state.fold_job(&recall.slot, recall.attempt, &recall.change, now);
        }
        self.queue_changed();
        !recalls.is_empty()
    }

    /// Lets running jobs succeed, once nothing else is left to do. Returns true if any did.
    fn finish_jobs(&mut self, now: Timestamp) -> bool {
        let jobs = core::mem::take(&mut self.jobs);
        let records = self.state.records_of(&jobs).cloned();
        let done: Vec<_> = records.filter(|record| is_running_job(record)).collect();
        for record in &done {
            let Some(workload) = record.stage.workload().cloned() else { continue };
            let (slot, attempt) = (record.slot.clone(), record.attempt);
            let (status, tail) = (ExitStatus::Code(0), Redacted::default());
            self.fold(Fact::Exited { slot, attempt, workload, status, tail }, now);
            let settings = self.input.target.settings(&record.slot.group);
            if settings.is_some_and(|settings| settings.job.at_once.is_some())
                && self.state.prices().providers.contains_key(&record.spec.provider)
            {
                self.state.predict_release(&record.slot, attempt, now);
            }
        }
        self.queue_changed();
        !done.is_empty()
    }

    fn fold(&mut self, fact: Fact, now: Timestamp) {
        let verdict = self.state.fold(fact, now);
        debug_assert_eq!(verdict, Verdict::Applied);
    }

    /// Records the step and folds its predicted outcome.
    fn succeed(
        &mut self,
        slot: &LogicalNodeId,
        side: AttemptSide,
        command: &Action,
        now: Timestamp,
    ) {
        // Copy out the needed fields: holding the shared record across the fold would clone it.
        let Some(record) = self.state.record(slot).and_then(|record| record.side(side)) else {
            return;
        };
        let (attempt, revision) = (record.attempt, record.revision);
        let (requires, timeout) = (Condition::of(record), command.timeout(&record.policy));
        if self.steps.last().is_none_or(|last| last.revision != revision) {
            self.specs.entry(revision).or_insert_with(|| {
                record.spec.declared().with_stored_commands_redacted().canon().redacted()
            });
        }
        let action = command.kind();
        if action == CommandKind::CreateLease {
            self.cost.note_create(record, &self.state);
        }
        let step = StepId::new(u64::try_from(self.steps.len()).unwrap_or(u64::MAX));
        let pending = Pending {
            operation: OperationId::new(0),
            step,
            command: action,
            key: UNSENT,
            fence: self.input.fence,
            deadline: Timestamp::MAX,
        };
        let outcome = self.predicted.outcome(action);
        let verdict = self.state.fold_predicted(slot, attempt, &pending, outcome, now);
        debug_assert_eq!(verdict, Verdict::Applied);
        let Some(record) = self.state.record(slot).and_then(|record| record.side(side)) else {
            return;
        };
        let planned = PlanStep {
            slot: slot.clone(),
            attempt,
            action,
            repeat: 0,
            after: self.dependencies.edges(record, action, self.input.target),
            requires,
            brings: Condition::of(record),
            timeout,
            inverse: inverse(action),
            revision,
            session: command.session(),
        };
        self.dependencies.record(&planned);
        self.steps.push(planned);
    }

    /// Lets the effects already in flight succeed. They are not steps of this plan.
    fn finish_pending(&mut self, now: Timestamp) {
        let attempts = self.state.records_of(&self.work).flat_map(|record| record.attempts());
        let in_flight: Vec<_> = attempts.filter(|one| one.pending.is_some()).cloned().collect();
        for record in in_flight {
            if let Some(pending) = &record.pending {
                let (command, step) = (pending.command, pending.step);
                let (slot, attempt) = (record.slot.clone(), record.attempt);
                let result = Ok(self.predicted.outcome(command));
                let inspection =
                    (command == CommandKind::DestroyLease).then_some(Inspection::Absent);
                let report =
                    EffectReport { step, slot, attempt, command, result, look: inspection };
                self.fold(Fact::Reported(report), now);
            }
        }
    }
}

/// The `slots` whose record satisfies `predicate`.
fn matching(state: &ClusterState, slots: &Slots, predicate: fn(&NodeRecord) -> bool) -> Slots {
    state
        .records_of(slots)
        .filter(|record| predicate(record))
        .map(|record| record.slot.clone())
        .collect()
}

/// True for a running job, which the dry run assumes to succeed.
fn is_running_job(record: &NodeRecord) -> bool {
    let free = !record.is_open() && record.blocking_hold().is_none();
    free && record.is_working() && record.ends_by_itself()
}
