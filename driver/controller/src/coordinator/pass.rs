//! One pass: [`Controller::apply_facts`], [`Controller::decide`], [`Controller::finish_pass`].
//!
//! A pass is synchronous and produces at most one commit. The event loop leaves out `decide` when
//! it only needs the observed state to be current.
//!
//! 1. `apply_facts` folds what was observed. The slots that changed or fell due go on the worklist.
//! 2. `decide` runs the reconciler on the worklist. It folds the transitions, and turns each command
//!    that gets a permit into an intent.
//! 3. `finish_pass` puts the changed records, the intents and the events into one commit, so a
//!    crash keeps all of a pass or none of it.
//!
//! A pass does no I/O, and changes the state in memory before the journal has its commit. The caller
//! must therefore submit every commit, in order, and send an intent only once it is durable.

use std::{collections::BTreeSet, time::Instant};

use checkpoint::{
    model::{
        event::Subject as About,
        record::{GroupWrite, RecordWrite, RolloutWrite},
    },
    store::Commit,
};
use driver_operations::{history::letter, recorder::PassStats, rollback::Check};
use driver_planner::{capacity::Admissions, state::StateRef};
use executor_dispatch::{AvailablePermits, supply::Subject};
use reconciler_core::{
    desired::ProbeKind,
    fold::Fact,
    id::{AttemptId, GroupId, LogicalNodeId, ResourceId},
    observed::{AttemptSide, ClusterState, Shared},
    reconcile::{ReconcilePlan, RolloutChange, completes_canary},
    redact::Redacted,
    run::ImageCheck,
    time::Timestamp,
};

use super::state::Controller;

/// A pass in progress.
#[must_use = "a pass changes the state, so it must be finished and journaled"]
pub struct Pass {
    /// The observed state when the pass began.
    before: ClusterState,
    commit: Commit,
    stats: PassStats,
    /// True once `decide` has run.
    decided: bool,
    output: PassOutput,
}

/// The work that a finished pass leaves to the event loop.
#[derive(Default)]
pub struct PassOutput {
    /// The time of the pass.
    pub now: Timestamp,
    /// `None` if nothing changed.
    pub commit: Option<Commit>,
    /// Attempts to inspect.
    pub inspections: Vec<(LogicalNodeId, AttemptId)>,
    /// Probes to run at once, because the proof of a new node waits for them.
    pub probes: Vec<(LogicalNodeId, AttemptId, ProbeKind)>,
    /// Resources to inspect.
    pub resource_inspections: Vec<ResourceId>,
    /// Supply checks to start, each with its images.
    pub image_checks: Vec<(ImageCheck, Vec<Subject>)>,
    /// Slots whose record changed or was removed, sorted.
    pub changed: Vec<LogicalNodeId>,
    /// Groups whose update must be rolled back, with the reason.
    pub failed_updates: Vec<(GroupId, Redacted)>,
    /// True if the next pass already has something to decide.
    pub again: bool,
}

impl Controller {
    /// Begins a pass by folding `facts` into the observed state. `trigger` names the cause of the
    /// pass for the history; no decision depends on it.
    pub fn apply_facts(&mut self, facts: Vec<Fact>, trigger: &'static str, now: Timestamp) -> Pass {
        let mut pass = Pass {
            stats: PassStats {
                trigger,
                began: Instant::now(),
                facts: facts.len(),
                transitions: 0,
                failures: 0,
            },
            before: self.cluster.snapshot(),
            commit: Commit { at: now, ..Commit::default() },
            decided: false,
            output: PassOutput { now, ..PassOutput::default() },
        };

        for fact in facts {
            // The checks of a rollback depend on whether a provider reports workloads at all.
            if let Fact::Reported(report) = &fact
                && let Some(inspection) = &report.look
                && let Some(record) = self.cluster.record(&report.slot)
                && let Some(attempt) = record.of_attempt(report.attempt)
            {
                self.operations.note_report(&attempt.spec.provider, inspection);
            }

            self.fold(fact, now);
        }

        self.cluster.mark_due(now);
        if self.worklist.collect_dirty(&mut self.cluster, &mut pass.output.changed) {
            // Any change may have freed capacity.
            self.worklist.retry_shortages();
        }
        pass
    }

    /// Decides the slots on the worklist, and adds an intent for each command that gets one of
    /// `permits`. Does nothing while the driver only observes.
    pub fn decide(&mut self, pass: &mut Pass, mut permits: AvailablePermits) {
        if !self.is_driving() {
            tracing::trace!("not deciding: the driver only observes");
            return;
        }

        // These change records, so they come first, and their slots are decided in the same pass.
        self.follow_resumptions(&mut pass.commit);
        self.follow_schedules(&mut pass.commit);
        self.follow_jobs(&mut pass.commit);
        self.worklist.collect_dirty(&mut self.cluster, &mut pass.output.changed);

        pass.output.image_checks = self.begin_image_checks(pass.commit.at);

        // Resources come before nodes, so that no node is created with one that this pass removes.
        // A shutdown of the machine decides only its own steps.
        if self.shutdown().is_none() {
            pass.output.resource_inspections = self.decide_resources(pass.commit.at);
        }

        // `self.state()` would also borrow the worklist.
        let state = StateRef {
            cluster: &self.cluster,
            shape: self.desired.shape(),
            operations: &self.operations,
            providers: &self.providers,
            ledger: &self.spend.ledger,
            mode: self.mode,
            is_automatic: false,
        };
        if let Some((plan, admissions)) =
            self.worklist.reconcile(state, &mut permits, pass.commit.at)
        {
            pass.output.probes = std::mem::take(&mut self.worklist.probes);
            self.apply_decisions(plan, admissions, pass);
        }
        self.bind_capabilities();

        // A slot that changed may have its next step, and a permit that one slot did not use can go
        // to another.
        let changed = self.worklist.collect_dirty(&mut self.cluster, &mut pass.output.changed);
        pass.output.again = self.worklist.can_advance(&permits) || changed;
        pass.decided = true;
    }

    /// Ends a pass by collecting everything that it changed into one commit.
    pub fn finish_pass(&mut self, pass: Pass) -> PassOutput {
        let Pass { before, mut commit, mut stats, decided, mut output } = pass;

        // A slot is also dirty when it only needs a decision, as in an audit. That needs no write.
        let changed = &mut output.changed;
        changed.retain(|slot| !same_record(&before, &self.cluster, slot));
        // Records that were migrated from an older format are written although they did not change.
        changed.extend(self.cluster.take_migrated());
        changed.extend(self.recorder.take_unwritten_slots());
        changed.sort();
        changed.dedup();

        // Holding a group or failing its update is a decision. A pass that only folds makes none,
        // and neither does a shutdown of the machine.
        let may_hold = decided && self.shutdown().is_none();
        stats.failures = self.write_changes(changed, may_hold, &mut commit);
        if decided {
            self.commit_migrations(&mut commit);
        }
        if may_hold {
            self.add_atomic_failures(&mut output.failed_updates);
        }

        // The event loop rolls failed updates back after this pass. No release ends before that.
        let mut is_reshaped = false;
        if self.is_driving() && output.failed_updates.is_empty() {
            is_reshaped = self.conclude_release(&mut commit);
            output.again |= is_reshaped;
            self.settle_releases(&mut commit);
        }

        stats.failures += self.record_resource_events(&mut commit);
        // The inspections that `decide` asked for do not cover the resources of a new shape.
        self.schedule_resources(decided && !is_reshaped, commit.at);

        let status = self.state().converged();
        let generation = self.shape().generation;
        self.recorder.record_convergence(status, generation, &mut commit);

        // A pass that did nothing stays out of the history, so a steady fleet writes nothing.
        if !changed.is_empty() || !commit.intents.is_empty() || self.cluster.has_dirty_resources() {
            let previous = changed.iter().map(|slot| with_letter(&before, slot)).collect();
            self.recorder.record_pass(&stats, previous, &mut commit);
        }

        // A rollback that has passed its checks is closed by the next pass.
        output.again |= decided && self.operations.any_verified();
        output.commit = (!commit.is_empty()).then_some(commit);
        output
    }

    /// Takes the checks of restored nodes that are due.
    pub fn take_checks(&mut self) -> Vec<Check> {
        self.operations.take_checks()
    }

    /// True once after a rollback has ended, because edits that it blocked may now be accepted.
    pub fn take_unblocked(&mut self) -> bool {
        self.operations.take_unblocked()
    }

    /// Folds the transitions of `plan`, and turns its commands into intents.
    fn apply_decisions(
        &mut self,
        mut plan: ReconcilePlan,
        mut admissions: Admissions,
        pass: &mut Pass,
    ) {
        let Pass { commit, stats, output, .. } = pass;
        let now = commit.at;

        // Restarts are counted on the records as they are before the transitions.
        self.spend_restarts(&plan, commit);

        let present = plan.looks.drain(..).map(|slot| (slot, AttemptSide::Present));
        let second = plan.second_looks.drain(..).map(|slot| (slot, AttemptSide::Second));
        for (slot, side) in present.chain(second) {
            if let Some(record) = self.cluster.record(&slot).and_then(|record| record.side(side)) {
                output.inspections.push((slot, record.attempt));
            }
        }

        for (group, change) in std::mem::take(&mut plan.rollouts) {
            // An update that starts as a rollback is never rolled back itself.
            let change = change.under(self.operations.is_rolling_back(&group));
            if let RolloutChange::Revert { text, .. } = &change {
                output.failed_updates.push((group.clone(), text.clone()));
            }
            self.fold_rollout(group, change, commit);
        }

        for (slot, transition) in plan.take_transitions() {
            stats.transitions += usize::from(self.fold(Fact::Decided { slot, transition }, now));
        }

        // A step records its provider's options, and belongs to an operation. Both must be known
        // before it begins.
        let commanded = plan.per_node.iter().chain(&plan.per_second).map(|(slot, _)| slot);
        self.providers.cover_node_options(&mut self.cluster, commanded);
        self.ensure_operations(&plan, commit);

        let (operations, mut cx) = self.operations_mut();
        for (side, actions) in
            [(AttemptSide::Present, plan.per_node), (AttemptSide::Second, plan.per_second)]
        {
            commit.intents.reserve(actions.len());
            for (slot, action) in actions {
                let at = (slot, side);
                let admission = admissions.remove(&at).map(Box::new);
                commit.intents.extend(operations.begin_step(&mut cx, at, action, admission, now));
            }
        }
    }

    /// Folds a change to the update of `group`, and pauses the update if its canary is now ready.
    fn fold_rollout(&mut self, group: GroupId, change: RolloutChange, commit: &mut Commit) {
        let now = commit.at;

        // Both read the update as it is before the change.
        if change == RolloutChange::End {
            self.begin_probation(&group, now);
        }
        let pauses = completes_canary(&self.cluster, self.desired.shape(), &group, &change);

        self.fold(Fact::Rollout { group: group.clone(), change }, now);

        if pauses {
            let text =
                format!("the canary is ready; `levelhead update {group} --resume` continues");
            self.recorder.record(About::Group(group.clone()), "update", &text, now, commit);
            self.fold(Fact::Paused(group, true), now);
        }
    }

    /// Opens a repair operation for each group that has a command in `plan` but no open operation.
    fn ensure_operations(&mut self, plan: &ReconcilePlan, commit: &mut Commit) {
        let commanded = plan.per_node.iter().chain(&plan.per_second).map(|(slot, _)| slot);
        let slots = self.operations.uncovered(commanded);
        if slots.is_empty() {
            return;
        }

        // Every operation names a plan, so the driver makes one for its own repair.
        let hash = match self.planner.plan_slots(self.state(), &slots, self.shape(), commit.at) {
            Ok(plan) => plan.hash,
            // This is a bug in the decider. Without an operation, the commands are not sent.
            Err(error) => return tracing::error!(%error, "cannot plan a repair"),
        };

        let (operations, mut cx) = self.operations_mut();
        for group in slots.into_iter().map(|slot| slot.group).collect::<BTreeSet<_>>() {
            // A repair restores the live shape, so it has no rollback target.
            operations.open_operation(&mut cx, &group, hash, None, &mut commit.operations);
        }
    }

    /// Adds everything that changed to `commit`, and closes the operations that are done.
    ///
    /// A failed rollback check holds its group only if `may_hold`, because that is a decision.
    /// Returns the number of failure events.
    pub(super) fn write_changes(
        &mut self,
        changed: &[LogicalNodeId],
        may_hold: bool,
        commit: &mut Commit,
    ) -> usize {
        let now = commit.at;
        let (operations, mut cx) = self.operations_mut();

        commit.records.extend(changed.iter().map(|slot| match cx.cluster.record(slot) {
            Some(record) => RecordWrite::Put(record.clone()),
            None => RecordWrite::Remove(slot.clone()),
        }));
        for settlement in cx.cluster.take_settled() {
            commit.steps.push(operations.step_write(&mut cx, settlement, now));
        }

        // This may hold a group, so it comes before the holds are collected.
        operations.check_rollbacks(&mut cx, may_hold, now);
        let mut holds = cx.cluster.take_dirty_groups();
        holds.append(&mut cx.recorder.take_unwritten_holds());
        for group in holds {
            let hold = cx.cluster.group(&group).and_then(|state| state.hold().cloned());
            operations.note_health(&mut cx, &group, commit);
            operations.mark_steps(&mut cx, &group, now, commit);
            commit.groups.push(GroupWrite { group, hold });
        }

        for group in cx.cluster.take_dirty_rollouts() {
            let rollout = cx.cluster.rollout(&group).cloned();
            commit.rollouts.push(RolloutWrite { group, rollout });
        }

        let failures = cx.recorder.record_all(cx.cluster, commit);

        // Check only the operations that may have ended. One slot stands for its neighbours in the
        // same group, which saves a clone of the group's name for each.
        let firsts = changed.chunk_by(|a, b| a.group == b.group).filter_map(<[_]>::first);
        let groups = firsts.map(|slot| &slot.group).chain(operations.rolling_back());
        // An update can end without a change of any record.
        let ended = commit.rollouts.iter().filter(|write| write.rollout.is_none());
        let groups = groups.chain(ended.map(|write| &write.group));
        let groups: BTreeSet<GroupId> = groups.cloned().collect();
        operations.close_operations(&mut cx, &groups, now, commit);

        failures
    }
}

/// Pairs `slot` with the letter that the history shows for its state in `cluster`.
fn with_letter(cluster: &ClusterState, slot: &LogicalNodeId) -> (LogicalNodeId, char) {
    (slot.clone(), letter(cluster.record(slot).map(AsRef::as_ref)))
}

fn same_record(before: &ClusterState, after: &ClusterState, slot: &LogicalNodeId) -> bool {
    match (before.record(slot), after.record(slot)) {
        (Some(before), Some(after)) => Shared::ptr_eq(before, after) || before == after,
        (None, None) => true,
        (Some(_), None) | (None, Some(_)) => false,
    }
}
