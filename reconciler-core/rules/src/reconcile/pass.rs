//! One reconcile pass: compares the observed state with the desired shape, and returns the next
//! steps.
//!
//! [`decide`] looks at every slot, and [`decide_some`] only at those that the caller names. Both go
//! group by group:
//!
//! 1. Build the [`GroupContext`], which has what the slots share, such as the room for new leases.
//! 2. Decide about the group's update, and ask for the checks that prove its new nodes.
//! 3. Decide each slot, lowest index first. `rollout/surge.rs` has the rules for its surge attempt,
//!    and `node/rules.rs` those for its current attempt.
//! 4. File each [`Decision`] in the [`ReconcilePlan`], with its reason.
//!
//! Last, the restart budget and the cost budget turn the steps that exceed them into waits.
//!
//! # Guarantees
//!
//! - A pass changes nothing, and the same arguments give the same result. It does not know which
//!   event caused it, so a lost or repeated wake-up changes only the timing.
//! - An attempt gets at most one step. A node converges over several passes.
//!
//! # Assumptions
//!
//! - The caller folds the plan's transitions, and a `Fact::Dispatched` for each command that it
//!   sends, before the next pass. Otherwise that pass returns the same steps again.
//! - The caller runs another pass after it has folded a fact, and at `requeue_at`.

use alloc::{boxed::Box, sync::Arc, vec::Vec};
use core::{cmp::Ordering, mem};

use super::{
    blocked::Parking,
    explain::reason::{self, Reason, Rule},
    node::{
        decision::{self, Decision, GroupContext, Scope},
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
        let inserts = mem::take(&mut self.to_start)
            .into_iter()
            .map(|start| (start.slot.clone(), Transition::Insert(Box::new(start.stamp()))));
        let deletions = mem::take(&mut self.to_destroy)
            .into_iter()
            .map(|slot| (slot, Transition::BeginDelete(DeleteReason::Undesired)));

        inserts.chain(deletions).chain(mem::take(&mut self.transitions))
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
            // Both lists are in slot order, so each search goes on where the last one ended.
            let mut reasons = reasons.iter_mut();
            for (slot, _) in steps.extract_if(.., |(slot, _)| !may(slot, side)) {
                if let Some((_, reason)) = reasons.find(|(other, _)| *other == slot) {
                    reason.rung = Rule::Parallelism;
                }
                self.waiting.push(slot);
            }
        }
    }

    /// Adds the changes to the group's update as a whole, and to its deadline.
    fn add_rollout(&mut self, group: &GroupContext<'_>, now: Timestamp) {
        // The whole update waits for the supply check of its image.
        if group.withheld == Some(Withheld::All) {
            return;
        }

        // No record has a timer for this time, so the plan must ask for the new nodes itself.
        if let Some(wakes_at) = group.caution.wakes_at()
            && let Some((state, wanted)) = group.observed.group(&group.name).zip(group.desired)
        {
            self.requeue(Some(wakes_at), now);
            self.waiting.extend(caution::on_trial(state, wanted));
        }

        let progress = progress::decide(group, now);
        let deadline = deadline::decide(group, progress.as_ref(), now);
        for change in progress.into_iter().chain(deadline) {
            self.rollouts.push((group.name.clone(), change));
        }
    }

    /// Reserves capacity for every slot that may need a reason, to avoid repeated reallocation.
    fn reserve(&mut self, observed: &ClusterState, desired: &ClusterShape) {
        let mut slots: usize = 0;

        // Records that are outdated or not stable yet.
        for (name, group) in observed.groups() {
            let outdated = desired.group(name).map_or(0, |spec| group.outdated(spec.revision).0);
            let stable = group.in_stage(StageName::Dormant).saturating_sub(outdated);
            slots = slots.saturating_add(group.len().saturating_sub(stable as usize));
        }

        // Desired slots that have no record.
        for spec in desired.groups() {
            let known = observed.group(&spec.group).map_or(0, |group| group.len());
            slots = slots.saturating_add((spec.count as usize).saturating_sub(known));
        }

        self.reasons.reserve(slots);
    }

    /// Asks for a pass at `until`, if that is in the future and no earlier one is asked for.
    pub(crate) fn requeue(&mut self, until: Option<Timestamp>, now: Timestamp) {
        if let Some(until) = until.filter(|until| *until > now) {
            self.requeue_at = Some(self.requeue_at.map_or(until, |at| at.min(until)));
        }
    }

    /// Files the decision for the surge attempt of `slot`.
    pub(super) fn add_second(&mut self, slot: &LogicalNodeId, decision: Decision, now: Timestamp) {
        let Some(reason) = decision::reason(&decision) else { return };
        self.requeue(reason.until, now);

        match decision {
            Decision::Steady | Decision::Start(_) => {}
            Decision::Wait(Reason { rung: rule, until }, _) => {
                // Besides an unknown outcome, a promotion needs an inspection too.
                let needs_inspection = matches!(rule, Rule::Ambiguous(_) | Rule::Verifying);
                if needs_inspection && until.is_none_or(|at| at <= now) {
                    self.second_looks.push(slot.clone());
                }
                self.watch(slot, &rule);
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

    /// Files the decision for the current attempt of `slot`.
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

                // A restart goes before the transition of the slot's surge attempt. Once that one
                // is reaped, an attempt that was left behind may return as the current attempt,
                // which could then not be restarted.
                if let [.., (previous_slot, previous), (slot, current)] = &mut *self.transitions
                    && previous_slot == slot
                    && matches!(current, Transition::Restart(_))
                {
                    mem::swap(previous, current);
                }
            }
        }
    }

    fn add_reason(&mut self, slot: &LogicalNodeId, rule: impl FnOnce() -> Rule) {
        emplace(&mut self.reasons, || (slot.clone(), Reason { rung: rule(), until: None }));
    }

    /// Files a wait of the current attempt, and whatever brings its slot back into a pass.
    fn add_wait(&mut self, slot: LogicalNodeId, reason: Reason, now: Timestamp) {
        let Reason { rung: rule, until } = &reason;
        self.requeue(*until, now);

        if matches!(rule, Rule::Ambiguous(_)) && until.is_some_and(|at| at <= now) {
            self.looks.push(slot.clone());
        }
        self.watch(&slot, rule);

        emplace(&mut self.reasons, || (slot, reason));
    }

    /// Lists a slot whose wait can end without a change to its record, since no fact would then
    /// mark it for a pass.
    #[inline]
    fn watch(&mut self, slot: &LogicalNodeId, rule: &Rule) {
        if rule.is_rechecked() {
            self.waiting.push(slot.clone());
        }
        if let Some(parking) = Parking::of(rule) {
            self.parked.push((slot.clone(), parking));
        }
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
    /// The probes to run now instead of at their interval, because a new node's proof waits for
    /// them.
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
        // Built on demand, because a steady slot needs no id.
        let slot = || LogicalNodeId::new(name.clone(), index);

        // A supply check comes before all other rules, and covers both attempts.
        if let Some((withheld, record)) = group.withheld.zip(record)
            && let Some(decision) = withheld::decide(withheld, record, group, now)
        {
            self.note_wait(slot, AttemptSide::Present, &decision);
            return self.plan.add(slot(), decision, shape, now);
        }

        if let Some(record) = record
            && let Some(second) = &record.second
        {
            let mut decision = surge::decide(record, second, group, now);

            // A promotion ends the current attempt, which visitors may still depend on.
            if let Some(traffic) = &group.traffic
                && matches!(decision, Decision::Move(Transition::Promote))
            {
                decision = traffic.guard(Some(record), decision);
            }
            if group.observed.is_resuming() {
                decision = resumed::guard(decision, index, Some(&second.record), group);
            }

            // The attempts change places, so a decision for the current one would hit the other.
            if matches!(decision, Decision::Move(Transition::Promote)) {
                return self.plan.add(slot(), decision, shape, now);
            }

            // A ready candidate may be waiting for the checks that prove it.
            if second.record.is_ready() && matches!(decision, Decision::Wait(..)) {
                self.prove(group.observed, &second.record, AttemptSide::Second, now);
            }
            self.note_wait(slot, AttemptSide::Second, &decision);
            self.plan.add_second(&slot(), decision, now);
        }

        // The current attempt. The usual case is the second arm.
        let mut decision = match group.returned.remove(&index) {
            Some(returned) => Decision::Move(Transition::ComeBack(returned)),
            None if group.moves.is_empty() => rules::decide(index, record, group, now),
            None => moves::or_rules(index, record, group, now),
        };

        // Two guards can overrule it. One keeps a node that visitors depend on, and the other makes
        // a resumed operation wait for its inspections.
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

    /// Records the cause of a wait, if it lies outside the node.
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

/// Appends to `list`. If it is full, it grows by the number of slots still to be decided, which is
/// the unused capacity of `reasons`.
fn append<T, R>(list: &mut Vec<T>, reasons: &Vec<R>, make: impl FnOnce() -> T) {
    if list.len() == list.capacity() {
        list.reserve(reasons.capacity().saturating_sub(reasons.len()).saturating_add(1));
    }
    emplace(list, make);
}

/// Decides every slot that is desired or has a record.
pub fn decide(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> Pass {
    let mut pass = Pass::default();
    let placer = Placer::new(observed, desired);
    let placements = &desired.placement().groups;
    let mut has_reserved = false;

    // Both lists are sorted by name, so merging them visits each group once.
    let mut desired_groups = desired.summaries().iter().peekable();
    let mut observed_groups = observed.summaries().peekable();
    loop {
        let order = match (desired_groups.peek(), observed_groups.peek()) {
            (Some((name, _)), Some((other, _))) => name.cmp(other),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (None, None) => return pass.within_budgets(observed, desired, now),
        };
        let wanted = if order.is_le() { desired_groups.next() } else { None };
        let seen = if order.is_ge() { observed_groups.next() } else { None };
        let name = wanted.map(|(name, _)| name).or(seen.map(|(name, _)| name));
        let Some(name) = name else { continue };

        // The nodes of a scheduled job are removed when its run ends, however settled they are.
        let stays = desired.schedule(name).is_none();

        // Equal summaries show that a group has converged, without reading its records. They do not
        // say where the nodes are, so they are not enough for a group with placement rules.
        let summary = wanted.and_then(|(_, summary)| summary.as_ref());
        let same = summary.is_some() && summary == seen.and_then(|(_, summary)| summary.as_ref());
        if same && stays && observed.rollout(name).is_none() && !placements.contains_key(name) {
            continue;
        }

        // An update still has to be finished after its last node has settled.
        let spec = desired.group(name);
        let state = observed.group(name);
        let is_settled = stays && is_group_settled(desired, spec, state);
        if is_settled && observed.rollout(name).is_none() {
            continue;
        }

        let mut group = GroupContext::of(&placer, name, now);
        pass.plan.add_rollout(&group, now);
        pass.prove_new_nodes(&group, now);
        if is_settled {
            continue;
        }

        // Reserving this late spares a steady fleet the walk and the allocation.
        if !mem::replace(&mut has_reserved, true) {
            pass.plan.reserve(observed, desired);
        }
        whole_group(&mut pass, name, spec, state, &mut group, now);
    }
}

/// True if a group has exactly its desired nodes, all settled and where they belong.
fn is_group_settled(
    desired: &ClusterShape,
    spec: Option<&Arc<RunNodeGroupSpec>>,
    state: Option<&Shared<GroupState>>,
) -> bool {
    let (Some(spec), Some(state)) = (spec, state) else { return false };
    state.is_settled_as(spec) && misplaced(desired, spec, state).next().is_none()
}

/// Decides only `slots`. The result equals that of [`decide`] if no other slot needs a decision.
pub fn decide_some(
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
    slots: &Slots,
) -> Pass {
    let mut pass = Pass::default();
    let placer = Placer::new(observed, desired);
    pass.plan.reasons.reserve(slots.len());

    // A row has neighbouring slots of one group, and the rows of a group follow each other.
    let mut rows = slots.rows().peekable();
    while let Some(&(name, _)) = rows.peek() {
        let mut group = GroupContext::of(&placer, name, now);
        pass.plan.add_rollout(&group, now);
        pass.prove_new_nodes(&group, now);

        let mut extra_slots = group.extra_slots(Scope::SomeSlots).into_iter().peekable();
        let state = observed.group(name);
        let record = |index| state?.record(index).map(Shared::as_ref);
        let mut decide = |index| pass.decide(name, index, record(index), &mut group, now);

        // A change to one slot can unblock another, such as the next one of an update. Those are
        // merged in by index, so that the plan stays in slot order and has no slot twice.
        while let Some((_, row)) = rows.next_if(|(other, _)| *other == name) {
            for index in row {
                while let Some(extra) = extra_slots.next_if(|extra| *extra <= index) {
                    if extra != index {
                        decide(extra);
                    }
                }
                decide(index);
            }
        }
        extra_slots.for_each(decide);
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

/// Decides each slot of a group that is desired or has a record, apart from the settled ones.
///
/// Records are stored in blocks, each with a bitmap of those that are settled. So one failed node
/// in a large group costs a look at each block, and not at each record.
fn whole_group(
    pass: &mut Pass,
    name: &GroupId,
    spec: Option<&Arc<RunNodeGroupSpec>>,
    state: Option<&Shared<GroupState>>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) {
    let count = spec.map_or(0, |spec| spec.count);
    // No node of a scheduled job counts as settled, because it goes when its run ends.
    let settled_spec = if group.is_scheduled { None } else { spec };
    let extra_slots = group.extra_slots(Scope::WholeGroup);
    let is_extra = |index: u32| extra_slots.binary_search(&index).is_ok();
    let mut decide = |index, record| pass.decide(name, index, record, group, now);

    let mut next = 0;
    for (first, block) in state.into_iter().flat_map(|state| state.fleet.blocks()) {
        // Desired slots in the gap before this block have no record.
        (next..first.min(count)).for_each(|index| decide(index, None));
        let end = first.saturating_add(Fleet::BLOCK_LEN);
        next = next.max(end);

        // A settled node still needs a decision if it is beyond the count, or an extra slot.
        let settled = settled_spec.map_or(0, |spec| block.settled_as(spec));
        let has_extra = !extra_slots.is_empty() && (first..end).any(is_extra);
        if settled == u64::MAX && end <= count && !has_extra {
            continue;
        }

        for ((index, cell), bit) in (first..).zip(block.cells()).zip(0..) {
            let is_settled = index < count && (settled >> bit) & 1 == 1 && !is_extra(index);
            if !is_settled && (cell.is_some() || index < count) {
                decide(index, cell.map(Shared::as_ref));
            }
        }
    }

    // Desired slots after the last block have no record either.
    (next..count).for_each(|index| decide(index, None));
}
