//! One reconcile pass: applies the rule list to each slot and collects the decisions.

use alloc::{boxed::Box, sync::Arc, vec::Vec};
use core::cmp::Ordering;

use super::{
    blocked::Parking,
    explain::reason::{self, Reason, Rule},
    node::{
        decision::{self, Decision, GroupContext},
        resumed, rules, withheld,
    },
    rollout::{caution, deadline, moves, progress, surge},
    wait::{Obstacle, Wait, Waits},
};
use crate::{
    desired::{ClusterShape, LogicalNodeSpec, ProbeKind, RunNodeGroupSpec},
    effect::{Action, ActionKind},
    fold::{RolloutChange, Transition},
    id::{AttemptId, AttemptOrdinal, Generation, GroupId, LogicalNodeId, Uuid},
    observed::{
        AttemptSide, ClusterState, DeleteReason, Fleet, GroupState, NodeRecord, Shared, Slots,
        StageName, image_checks::Withheld,
    },
    placement::{Placer, misplaced},
    time::Timestamp,
    util::list::emplace,
};

/// A desired slot that gets its first record.
///
/// The attempt id is derived when the record is created, so that deciding needs no hashing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Start {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The slot's group.
    pub group: Arc<RunNodeGroupSpec>,
    /// The run.
    pub run: Uuid,
    /// The generation in which the slot gets its record.
    pub born: Generation,
}

impl Start {
    /// The spec of the slot's first attempt.
    pub fn stamp(self) -> LogicalNodeSpec {
        self.group.stamp(self.run, self.slot, self.born, AttemptOrdinal::new(1))
    }
}

/// The decisions of one pass. An attempt gets a command or a transition, never both.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use = "a plan does nothing until it is journaled and carried out"]
pub struct ReconcilePlan {
    /// Desired slots that need a record.
    pub to_start: Vec<Start>,
    /// Slots that are no longer desired and are marked for deletion.
    pub to_destroy: Vec<LogicalNodeId>,
    /// The next command or hook of each slot that has one.
    pub per_node: Vec<(LogicalNodeId, Action)>,
    /// The next command or hook of each surge attempt that has one.
    pub per_second: Vec<(LogicalNodeId, Action)>,
    /// Other changes to records.
    pub transitions: Vec<(LogicalNodeId, Transition)>,
    /// Slots that are due for an inspection because an outcome is unknown.
    pub looks: Vec<LogicalNodeId>,
    /// Slots whose surge attempt is due for an inspection, because an outcome is unknown or it is
    /// about to be promoted.
    pub second_looks: Vec<LogicalNodeId>,
    /// The earliest timer among the decided slots.
    pub requeue_at: Option<Timestamp>,
    /// The reason for each slot that is not steady.
    pub reasons: Vec<(LogicalNodeId, Reason)>,
    /// The reason for each surge attempt.
    pub second_reasons: Vec<(LogicalNodeId, Reason)>,
    /// Changes to the updates of the decided groups.
    pub rollouts: Vec<(GroupId, RolloutChange)>,
    /// Slots that wait for something outside their record. They must be decided again in every
    /// pass.
    pub waiting: Vec<LogicalNodeId>,
    /// Slots that wait for other slots; see [`Parked`](super::Parked).
    pub parked: Vec<(LogicalNodeId, Parking)>,
}

impl ReconcilePlan {
    /// True if the plan has no command and changes no record.
    pub fn is_empty(&self) -> bool {
        self.to_start.is_empty()
            && self.to_destroy.is_empty()
            && self.per_node.is_empty()
            && self.per_second.is_empty()
            && self.transitions.is_empty()
    }

    /// Takes all record changes: inserts, then deletions, then the other transitions.
    pub fn take_transitions(
        &mut self,
    ) -> impl Iterator<Item = (LogicalNodeId, Transition)> + use<> {
        let starts = core::mem::take(&mut self.to_start).into_iter();
        let starts = starts.map(|s| (s.slot.clone(), Transition::Insert(Box::new(s.stamp()))));
        let going = core::mem::take(&mut self.to_destroy).into_iter();
        let going = going.map(|slot| (slot, Transition::BeginDelete(DeleteReason::Undesired)));
        starts.chain(going).chain(core::mem::take(&mut self.transitions))
    }

    /// Keeps the first `free` commands in slot order. The others move to `waiting`.
    pub fn admit(&mut self, free: usize) {
        let mut taken = 0..free;
        self.admit_where(|_, _| taken.next().is_some());
    }

    /// Keeps the commands for which `may` returns true. The others move to `waiting`.
    ///
    /// `may` is called in slot order, first for all current attempts and then for all surge
    /// attempts.
    pub fn admit_where(&mut self, mut may: impl FnMut(&LogicalNodeId, AttemptSide) -> bool) {
        for (steps, reasons, side) in [
            (&mut self.per_node, &mut self.reasons, AttemptSide::Present),
            (&mut self.per_second, &mut self.second_reasons, AttemptSide::Second),
        ] {
            // Both lists are in slot order.
            let mut reasons = reasons.iter_mut();
            for (slot, _) in steps.extract_if(.., |(slot, _)| !may(slot, side)) {
                if let Some((_, reason)) = reasons.find(|(of, _)| *of == slot) {
                    reason.rung = Rule::Parallelism;
                }
                self.waiting.push(slot);
            }
        }
    }

    fn add_rollout(&mut self, group: &GroupContext<'_>, now: Timestamp) {
        if group.withheld == Some(Withheld::All) {
            return;
        }
        if let Some(ends) = group.caution.wakes_at()
            && let Some((state, wanted)) = group.observed.group(&group.name).zip(group.desired)
        {
            self.requeue(Some(ends), now);
            self.waiting.extend(caution::on_trial(state, wanted));
        }
        let change = progress::decide(group, now);
        let clock = deadline::decide(group, change.as_ref(), now);
        for change in change.into_iter().chain(clock) {
            self.rollouts.push((group.name.clone(), change));
        }
    }

    /// Reserves capacity for every slot that may need a reason, to avoid repeated reallocation.
    fn reserve(&mut self, observed: &ClusterState, desired: &ClusterShape) {
        let moving = observed.groups().map(|(name, group)| {
            let outdated = desired.group(name).map_or(0, |spec| group.outdated(spec.revision).0);
            let stable = group.in_stage(StageName::Dormant).saturating_sub(outdated);
            group.len().saturating_sub(stable as usize)
        });
        let missing = desired.groups().map(|spec| {
            let known = observed.group(&spec.group).map_or(0, |group| group.len());
            (spec.count as usize).saturating_sub(known)
        });
        self.reasons.reserve(moving.chain(missing).sum());
    }

    pub(crate) fn requeue(&mut self, until: Option<Timestamp>, now: Timestamp) {
        if let Some(until) = until.filter(|until| *until > now) {
            self.requeue_at = Some(self.requeue_at.map_or(until, |at| at.min(until)));
        }
    }

    pub(super) fn add_second(&mut self, slot: &LogicalNodeId, decision: Decision, now: Timestamp) {
        let Some(reason) = decision::reason(&decision) else { return };
        self.requeue(reason.until, now);
        match decision {
            Decision::Steady | Decision::Start(_) => {}
            Decision::Wait(Reason { rung: rule, until }, _) => {
                let needs_inspection = matches!(rule, Rule::Ambiguous(_) | Rule::Verifying);
                if needs_inspection && until.is_none_or(|at| at <= now) {
                    self.second_looks.push(slot.clone());
                }
                if rule.is_rechecked() {
                    self.waiting.push(slot.clone());
                }
                if let Some(parking) = Parking::of(&rule) {
                    self.parked.push((slot.clone(), parking));
                }
            }
            Decision::Command(command) => self.per_second.push((slot.clone(), command.into())),
            Decision::Hook(hook) => self.per_second.push((slot.clone(), Action::Hook(hook))),
            Decision::Move(transition) => {
                let transition = Transition::Beside(Box::new(transition));
                self.transitions.push((slot.clone(), transition));
            }
        }
        self.second_reasons.push((slot.clone(), reason));
    }

    #[inline]
    pub(super) fn add(
        &mut self,
        slot: LogicalNodeId,
        decision: Decision,
        shape: &ClusterShape,
        now: Timestamp,
    ) {
        match decision {
            Decision::Steady => {}
            // The end of the check marks the slot, so no pass needs to decide it before that.
            Decision::Wait(reason, Some(wait)) if *wait == Wait::SupplyCheck => {
                self.reasons.push((slot, reason));
            }
            Decision::Wait(reason, _) => self.add_wait(slot, reason, now),
            Decision::Start(group) => {
                let (run, born) = (shape.uuid, shape.generation);
                self.add_reason(&slot, || Rule::Insert);
                append(&mut self.to_start, &self.reasons, || Start { slot, group, run, born });
            }
            Decision::Command(command) => {
                self.add_reason(&slot, || Rule::Step(command.kind().into()));
                append(&mut self.per_node, &self.reasons, || (slot, command.into()));
            }
            Decision::Hook(hook) => {
                self.add_reason(&slot, || Rule::Step(ActionKind::Hook(hook.point)));
                append(&mut self.per_node, &self.reasons, || (slot, Action::Hook(hook)));
            }
            Decision::Move(Transition::BeginDelete(DeleteReason::Undesired)) => {
                self.add_reason(&slot, || Rule::BeginDelete(DeleteReason::Undesired));
                self.to_destroy.push(slot);
            }
            Decision::Move(transition) => {
                self.add_reason(&slot, || reason::rule_of(&transition));
                append(&mut self.transitions, &self.reasons, || (slot, transition));
                // Once the other attempt is reaped, one that was left behind may return as the
                // current attempt, which could then not be restarted.
                if let [.., other, current] = &mut *self.transitions
                    && other.0 == current.0
                    && matches!(current.1, Transition::Restart(_))
                {
                    core::mem::swap(other, current);
                }
            }
        }
    }

    fn add_reason(&mut self, slot: &LogicalNodeId, rule: impl FnOnce() -> Rule) {
        emplace(&mut self.reasons, || (slot.clone(), Reason { rung: rule(), until: None }));
    }

    fn add_wait(&mut self, slot: LogicalNodeId, reason: Reason, now: Timestamp) {
        let Reason { rung: rule, until } = &reason;
        self.requeue(*until, now);
        if matches!(rule, Rule::Ambiguous(_)) && until.is_some_and(|at| at <= now) {
            self.looks.push(slot.clone());
        }
        if rule.is_rechecked() {
            self.waiting.push(slot.clone());
        }
        if let Some(parking) = Parking::of(rule) {
            self.parked.push((slot.clone(), parking));
        }
        emplace(&mut self.reasons, || (slot, reason));
    }
}

/// The result of one pass: the steps to take, and the reasons that other nodes wait.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use = "a plan does nothing until it is journaled and carried out"]
#[non_exhaustive]
pub struct Pass {
    /// The steps, and the rule that decided each slot.
    pub plan: ReconcilePlan,
    /// The attempts that wait for something outside themselves.
    pub waits: Waits,
    /// The probes to run now instead of at their interval, because a new node's proof waits for them.
    #[doc(hidden)]
    pub probes: Vec<(LogicalNodeId, AttemptId, ProbeKind)>,
}

impl Pass {
    /// Decides both attempts of a slot. A promotion excludes any other decision for the slot.
    fn decide(
        &mut self,
        name: &GroupId,
        index: u32,
        record: Option<&NodeRecord>,
        group: &mut GroupContext<'_>,
        now: Timestamp,
    ) {
        let shape = group.shape;
        let slot = || LogicalNodeId::new(name.clone(), index);
        if let Some((withheld, record)) = group.withheld.zip(record)
            && let Some(decision) = withheld::decide(withheld, record, group, now)
        {
            self.note_wait(slot, AttemptSide::Present, &decision);
            return self.plan.add(slot(), decision, shape, now);
        }
        if let Some(record) = record
            && let Some(second) = &record.second
        {
            let mut surge_decision = surge::decide(record, second, group, now);
            if let Some(traffic) = &group.traffic
                && matches!(surge_decision, Decision::Move(Transition::Promote))
            {
                surge_decision = traffic.guard(Some(record), surge_decision);
            }
            if group.observed.is_resuming() {
                surge_decision = resumed::guard(surge_decision, index, Some(&second.record), group);
            }
            if matches!(surge_decision, Decision::Move(Transition::Promote)) {
                return self.plan.add(slot(), surge_decision, shape, now);
            }
            if second.record.is_ready() && matches!(surge_decision, Decision::Wait(..)) {
                self.prove(group.observed, &second.record, AttemptSide::Second, now);
            }
            self.note_wait(slot, AttemptSide::Second, &surge_decision);
            self.plan.add_second(&slot(), surge_decision, now);
        }
        let mut decision = match group.returned.remove(&index) {
            Some(returned) => Decision::Move(Transition::ComeBack(returned)),
            None if group.moves.is_empty() => rules::decide(index, record, group, now),
            None => moves::or_rules(index, record, group, now),
        };
        if let Some(traffic) = &group.traffic {
            decision = traffic.guard(record, decision);
        }
        if group.observed.is_resuming() {
            decision = resumed::guard(decision, index, record, group);
        }
        if !matches!(decision, Decision::Steady) {
            self.note_wait(slot, AttemptSide::Present, &decision);
            self.plan.add(slot(), decision, shape, now);
        }
    }

    #[inline]
    fn note_wait(
        &mut self,
        slot: impl Fn() -> LogicalNodeId,
        side: AttemptSide,
        decision: &Decision,
    ) {
        if let Decision::Wait(reason, wait @ Some(_)) = decision {
            let obstacle = Obstacle { rule: reason.rung.clone(), wait: wait.clone() };
            self.waits.insert(slot(), side, obstacle);
        }
    }
}

/// Appends to `list`. If it is full, it grows by the number of slots still to be decided.
fn append<T, R>(list: &mut Vec<T>, reasons: &Vec<R>, make: impl FnOnce() -> T) {
    if list.len() == list.capacity() {
        list.reserve(reasons.capacity().saturating_sub(reasons.len()).saturating_add(1));
    }
    emplace(list, make);
}

/// Decides every slot that is desired or has a record.
pub fn decide(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> Pass {
    let (mut pass, placer) = (Pass::default(), Placer::new(observed, desired));
    let mut wanted = desired.summaries().iter().peekable();
    let mut known = observed.summaries().peekable();
    let (mut reserved, with_rules) = (false, &desired.placement().groups);
    loop {
        let order = match (wanted.peek(), known.peek()) {
            (Some((name, _)), Some((other, _))) => name.cmp(other),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (None, None) => return pass.within_budgets(observed, desired, now),
        };
        let spec = if order.is_le() { wanted.next() } else { None };
        let seen = if order.is_ge() { known.next() } else { None };
        let name = spec.map(|(name, _)| name).or(seen.map(|(name, _)| name));
        let Some(group) = name else { continue };
        let summary = spec.and_then(|(_, wanted)| wanted.as_ref());
        let same = summary.is_some() && summary == seen.and_then(|(_, known)| known.as_ref());
        // The nodes of a scheduled job are removed when its run ends, however settled they are.
        let stays = desired.schedule(group).is_none();
        if same && stays && observed.rollout(group).is_none() && !with_rules.contains_key(group) {
            continue;
        }
        let (spec, state) = (desired.group(group), observed.group(group));
        let whole = spec.zip(state).filter(|_| stays).is_some_and(|(spec, state)| {
            state.is_settled_as(spec) && misplaced(desired, spec, state).next().is_none()
        });
        // Skip a group that is fully converged and has no update.
        if whole && observed.rollout(group).is_none() {
            continue;
        }
        let mut context = GroupContext::of(&placer, group, now);
        pass.plan.add_rollout(&context, now);
        pass.prove_new_nodes(&context, now);
        if !whole {
            if !core::mem::replace(&mut reserved, true) {
                pass.plan.reserve(observed, desired);
            }
            whole_group(&mut pass, group, spec, state, &mut context, now);
        }
    }
}

/// Decides only `slots`. The result equals that of [`decide`] if no other slot needs a decision.
pub fn decide_some(
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
    slots: &Slots,
) -> Pass {
    let (mut pass, placer) = (Pass::default(), Placer::new(observed, desired));
    pass.plan.reasons.reserve(slots.len());
    let mut rows = slots.rows().peekable();
    while let Some(&(name, _)) = rows.peek() {
        let mut group = GroupContext::of(&placer, name, now);
        pass.plan.add_rollout(&group, now);
        pass.prove_new_nodes(&group, now);
        let mut turns = group.extra_slots(true).into_iter().peekable();
        let state = observed.group(name);
        let mut decide = |index: u32| {
            let record = state.and_then(|state| state.record(index)).map(Shared::as_ref);
            pass.decide(name, index, record, &mut group, now);
        };
        // Merge in the slots that changes to other slots have unblocked.
        while let Some((_, row)) = rows.next_if(|(group, _)| *group == name) {
            for index in row {
                while let Some(extra) = turns.next_if(|extra| *extra <= index) {
                    if extra != index {
                        decide(extra);
                    }
                }
                decide(index);
            }
        }
        turns.for_each(decide);
    }
    pass.within_budgets(observed, desired, now)
}

/// The steps that [`decide`] returns.
pub fn reconcile(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> ReconcilePlan {
    decide(observed, desired, now).plan
}

/// The steps that [`decide_some`] returns.
pub fn reconcile_some(
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
    slots: &Slots,
) -> ReconcilePlan {
    decide_some(observed, desired, now, slots).plan
}

fn whole_group(
    pass: &mut Pass,
    group: &GroupId,
    spec: Option<&Arc<RunNodeGroupSpec>>,
    state: Option<&Shared<GroupState>>,
    context: &mut GroupContext<'_>,
    now: Timestamp,
) {
    let (extra_slots, stays) = (context.extra_slots(false), !context.is_scheduled);
    let is_extra = |index: u32| extra_slots.binary_search(&index).is_ok();
    let mut decide = |index: u32, record: Option<&NodeRecord>| {
        pass.decide(group, index, record, context, now);
    };
    let count = spec.map_or(0, |spec| spec.count);
    let mut next = 0;
    for (first, block) in state.into_iter().flat_map(|state| state.fleet.blocks()) {
        (next..first.min(count)).for_each(|index| decide(index, None));
        let end = first.saturating_add(Fleet::BLOCK_LEN);
        next = next.max(end);
        let settled = spec.filter(|_| stays).map_or(0, |spec| block.settled_as(spec));
        let quiet = extra_slots.is_empty() || !(first..end).any(is_extra);
        if settled == u64::MAX && end <= count && quiet {
            continue;
        }
        for ((index, cell), bit) in (first..).zip(block.cells()).zip(0..) {
            let is_settled = index < count && (settled >> bit) & 1 == 1 && !is_extra(index);
            if !is_settled && (cell.is_some() || index < count) {
                decide(index, cell.map(Shared::as_ref));
            }
        }
    }
    (next..count).for_each(|index| decide(index, None));
}
