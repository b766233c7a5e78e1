//! One pass: fold what came in, decide, cover, and hand everything to the journal as one commit.
//!
//! Synchronous and exclusive: nothing here waits, and the loop never runs two at once (R10, R11).

use std::time::Instant;

use checkpoint::{model::event::PassRow, store::Commit};
use executor::dispatch::AvailablePermits;
use reconciler_core::{
    effect::{Action, Intent},
    fold::Fact,
    id::{AttemptId, GroupId, LogicalNodeId},
    observed::{AttemptSide, ClusterState, Pending, Shared, Slots},
    ownership::Admission,
    reconcile::{RolloutChange, reconcile_some},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use super::{
    capacity::Gate,
    history::letter,
    operation::table::Open,
    state::{Controller, Mode},
};
use crate::view::PassView;

/// What a pass starts from.
pub(crate) struct PassInput {
    /// What came in since the last one.
    pub(crate) facts: Vec<Fact>,
    /// What woke the driver, in one word; for people only, no decision reads it.
    pub(crate) trigger: &'static str,
    /// How many more effects may go out.
    pub(crate) room: AvailablePermits,
    /// The time of the whole pass.
    pub(crate) now: Timestamp,
}

/// What a pass did, in numbers.
#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) facts: usize,
    pub(crate) transitions: usize,
    pub(crate) effects: usize,
    pub(crate) failures: usize,
}

/// How much later than its timeout an effect's outcome counts as unknown here: the dispatcher, which enforces the
/// timeout, is to speak first.
const QUEUE_SLACK: Millis = Millis::from_secs(5);

/// What a pass leaves to be done.
#[derive(Default)]
pub(crate) struct PassOutput {
    /// What is to be journaled; nothing if nothing changed.
    pub(crate) commit: Option<Commit>,
    /// Attempts to look at by id.
    pub(crate) looks: Vec<(LogicalNodeId, AttemptId)>,
    /// Slots whose record changed, or is there no more; in order.
    pub(crate) changed: Vec<LogicalNodeId>,
    /// Groups whose update failed and is to be taken back, and why.
    pub(crate) reverts: Vec<(GroupId, Redacted)>,
    /// True if the next pass has something to decide already.
    pub(crate) again: bool,
}

/// What was decided beside what is folded and journaled.
#[derive(Default)]
struct Decided {
    looks: Vec<(LogicalNodeId, AttemptId)>,
    reverts: Vec<(GroupId, Redacted)>,
}

impl Controller {
    /// Runs one pass, which holds the whole state: none begins inside another, nor waits within (R10).
    pub(crate) fn pass(&mut self, input: PassInput) -> PassOutput {
        let begun = Instant::now();
        let now = input.now;
        let before = self.cluster.snapshot();
        let mut tally = Tally { facts: input.facts.len(), ..Tally::default() };
        for fact in input.facts {
            self.fold(fact, now);
        }
        self.cluster.mark_due(now);
        let mut changed = Vec::new();
        self.take_up_changes(&mut changed);
        // Whatever changed may have freed what others wait for.
        if !changed.is_empty() {
            self.work.extend(std::mem::take(&mut self.short).into_keys());
        }
        let mut commit = Commit { at: now, ..Commit::default() };
        let mut room = input.room;
        let Decided { looks, reverts } = match self.mode {
            Mode::ObserveOnly => Decided::default(),
            Mode::Driving => self.decide(&mut room, now, &mut commit, &mut tally),
        };
        let decided = self.take_up_changes(&mut changed);
        // A place that one slot did not take is the next one's.
        let again = self.queued.can_advance(&room) || decided;
        changed.retain(|slot| !same_record(&before, &self.cluster, slot));
        // What this version brought to its own form is kept so, although nothing happened to it.
        changed.extend(self.cluster.take_migrated());
        changed.extend(std::mem::take(&mut self.unwritten));
        changed.sort();
        changed.dedup();
        self.journal_changes(&changed, now, &mut commit, &mut tally);
        self.note_convergence(now, &mut commit);
        if !changed.is_empty() || tally.effects > 0 {
            let moved = changed.iter().map(|slot| (slot.clone(), letter_of(&before, slot)));
            let view = self.note_pass(&tally, input.trigger, begun, now);
            let sent = commit.intents.iter().map(|intent| intent.action.kind().as_str());
            self.totals.count(&view, sent);
            self.history.push_pass(view.clone(), moved.collect());
            commit.pass = Some(pass_row(&view));
        }
        let again = again || self.operations.any_verified();
        let commit = (!commit.is_empty()).then_some(commit);
        PassOutput { commit, looks, changed, reverts, again }
    }

    /// Adds the slots that changed to the worklist and to `changed`; true if there were any.
    fn take_up_changes(&mut self, changed: &mut Vec<LogicalNodeId>) -> bool {
        let dirty = self.cluster.take_dirty();
        let any = !dirty.is_empty();
        changed.extend(dirty.iter());
        self.work.merge(dirty);
        any
    }

    /// Decides the slots at hand, folds what was decided, and collects the intents.
    fn decide(
        &mut self,
        room: &mut AvailablePermits,
        now: Timestamp,
        commit: &mut Commit,
        tally: &mut Tally,
    ) -> Decided {
        let slots = self.slots_at_hand(room);
        if slots.is_empty() {
            return Decided::default();
        }
        let mut plan = reconcile_some(&self.cluster, &self.shape, now, &slots);
        let outside = plan.waiting.len();
        let mut gate = Gate::new(&self.declared, &self.cluster, &plan, now);
        self.queued.admit(&mut plan, &self.cluster, &mut gate, room);
        let refused = plan.waiting.drain(outside..).filter(|slot| !gate.short.contains_key(slot));
        for record in refused.filter_map(|slot| self.cluster.record(&slot)) {
            self.queued.push(record);
        }
        self.short.append(&mut gate.short);
        self.work = plan.waiting.drain(..).collect();
        self.parked.park(&mut plan.parked);
        self.requeue_at = plan.requeue_at.filter(|_| !self.work.is_empty());
        let present = plan.looks.drain(..).map(|slot| (slot, AttemptSide::Present));
        let second = plan.second_looks.drain(..).map(|slot| (slot, AttemptSide::Second));
        let looks: Vec<_> = present.chain(second).filter_map(|at| self.attempt(at)).collect();
        let reverts = self.fold_rollouts(std::mem::take(&mut plan.rollouts), now);
        for (slot, transition) in plan.take_transitions() {
            tally.transitions += usize::from(self.fold(Fact::Decided { slot, transition }, now));
        }
        self.cover(plan.per_node.iter().chain(&plan.per_second).map(|(slot, _)| slot), now, commit);
        for (side, actions) in
            [(AttemptSide::Present, plan.per_node), (AttemptSide::Second, plan.per_second)]
        {
            commit.intents.reserve(actions.len());
            for (slot, action) in actions {
                let at = (slot, side);
                let admission = gate.admitted.remove(&at).map(Box::new);
                commit.intents.extend(self.intend(at, action, admission, now));
            }
        }
        tally.effects = commit.intents.len();
        Decided { looks, reverts }
    }

    /// Folds what becomes of updates; gives back the groups whose update is to be taken back, and why.
    fn fold_rollouts(
        &mut self,
        changes: Vec<(GroupId, RolloutChange)>,
        now: Timestamp,
    ) -> Vec<(GroupId, Redacted)> {
        let mut reverts = Vec::new();
        for (group, change) in changes {
            let change = change.under(self.operations.get(&group).is_some_and(Open::goes_back));
            if let RolloutChange::Revert { text, .. } = &change {
                reverts.push((group.clone(), text.clone()));
            }
            self.fold(Fact::Rollout { group, change }, now);
        }
        reverts
    }

    /// The slots to decide now: those with news, and of those that only wait for a place the first that may get one.
    fn slots_at_hand(&mut self, room: &AvailablePermits) -> Slots {
        let mut slots = std::mem::take(&mut self.work);
        for slot in slots.iter() {
            self.short.remove(&slot);
        }
        self.parked.release(&self.cluster, &self.shape, &mut slots);
        self.queued.pop_into(&mut slots, room);
        slots
    }

    /// The attempt on one side of a slot.
    fn attempt(
        &self,
        (slot, side): (LogicalNodeId, AttemptSide),
    ) -> Option<(LogicalNodeId, AttemptId)> {
        let attempt = self.cluster.record(&slot)?.side(side)?.attempt;
        Some((slot, attempt))
    }

    /// Turns a command or a hook into the intent of a step, and marks its record as waiting for it.
    fn intend(
        &mut self,
        (slot, side): (LogicalNodeId, AttemptSide),
        action: Action,
        admission: Option<Box<Admission>>,
        now: Timestamp,
    ) -> Option<Intent> {
        let operation = self.operations.of(&slot.group)?;
        let record = self.cluster.record(&slot)?.side(side)?;
        let kind = action.kind();
        let (attempt, provider) = (record.attempt, record.spec.provider.clone());
        let timeout = action.timeout(&record.policy);
        let key = action.idempotency_key(attempt.uuid);
        let step = self.counters.step;
        let fence = self.fence;
        // Between the durable intent and its effect lie the sync and the queue: the deadline leaves them room.
        let deadline = now.after(timeout).after(QUEUE_SLACK);
        let pending = Pending { operation, step, command: kind, key, fence, deadline };
        let sent = Fact::Dispatched { slot: slot.clone(), attempt, pending: pending.clone() };
        if !self.fold(sent, now) {
            return None;
        }
        let is_inverse = self.operations.get(&slot.group).is_some_and(Open::goes_back);
        self.sent.note(&slot, &pending, is_inverse);
        self.counters.step = step.next();
        Some(Intent {
            operation,
            step,
            fence,
            slot,
            attempt,
            provider,
            action,
            key,
            timeout,
            admission,
        })
    }

    fn note_pass(
        &mut self,
        tally: &Tally,
        trigger: &'static str,
        begun: Instant,
        now: Timestamp,
    ) -> PassView {
        self.counters.pass = self.counters.pass.next();
        PassView {
            pass: self.counters.pass,
            at: now,
            trigger: trigger.to_owned(),
            facts: small(tally.facts),
            transitions: small(tally.transitions),
            effects: small(tally.effects),
            failures: small(tally.failures),
            micros: u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX),
        }
    }
}

fn same_record(before: &ClusterState, after: &ClusterState, slot: &LogicalNodeId) -> bool {
    match (before.record(slot), after.record(slot)) {
        (Some(before), Some(after)) => Shared::ptr_eq(before, after) || before == after,
        (None, None) => true,
        (Some(_), None) | (None, Some(_)) => false,
    }
}

fn letter_of(cluster: &ClusterState, slot: &LogicalNodeId) -> char {
    letter(cluster.record(slot).map(AsRef::as_ref))
}

fn small(n: usize) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}

fn pass_row(view: &PassView) -> PassRow {
    PassRow {
        pass: view.pass,
        at: view.at,
        trigger: Redacted::new(&view.trigger),
        facts: view.facts,
        transitions: view.transitions,
        effects: view.effects,
        failures: view.failures,
        micros: view.micros,
    }
}
