//! The decision for one slot, and the context that the slots of a group share during a pass.
//!
//! A rule sees one record, but some limits belong to the whole group. A pass therefore builds a
//! `GroupContext` before it decides the group's slots, and drops it afterwards. It has three kinds
//! of field:
//!
//! - Facts that do not change during the pass, such as the group's hold.
//! - Allowances, such as `room`, which the rules use up. The observed state does not show the steps
//!   of this pass yet, so without them every slot would take the same free place.
//! - Caches, which the first slot that needs them fills.

use alloc::{boxed::Box, collections::BTreeMap, sync::Arc, vec::Vec};

use super::{reappeared, serving_count, traffic::Traffic, trials::Trials};
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    effect::{ActionKind, HookRun, NodeManagerCommand},
    fold::{Returned, Transition},
    hold::{Hold, HoldCode},
    id::GroupId,
    observed::{ClusterState, Freeze, GroupState, NodeRecord, image_checks::Withheld},
    placement::{Placer, assigns_gpus},
    reconcile::{
        dependencies::{self, DependencyStatus, Lack},
        explain::reason::{Reason, Rule, rule_of},
        resources::gate::ResourceGate,
        rollout::{budget::Budget, caution::Caution, moves},
        wait::{Obstacle, Wait},
    },
    time::Timestamp,
};

/// The decision for a slot in one pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The slot needs nothing.
    Steady,
    /// The slot waits, possibly for something outside itself.
    Wait(Reason, Option<Arc<Wait>>),
    /// A command is dispatched.
    Command(NodeManagerCommand),
    /// A hook runs.
    Hook(Box<HookRun>),
    /// The slot gets its first record.
    Start(Arc<RunNodeGroupSpec>),
    /// The slot's record changes.
    Move(Transition),
}

/// The part of a group that a pass looks at.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Every slot that is not settled.
    WholeGroup,
    /// The slots that the caller has named.
    SomeSlots,
}

/// The nodes of a dependency that can meet it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Revisions {
    Desired,
    Any,
}

/// The state that the slots of a group share during a pass.
pub(crate) struct GroupContext<'a> {
    pub(crate) observed: &'a ClusterState,
    pub(crate) shape: &'a ClusterShape,
    pub(crate) name: GroupId,
    /// The group's spec, or `None` if it is no longer declared.
    pub(crate) desired: Option<&'a Arc<RunNodeGroupSpec>>,
    /// The hold that blocks all steps in the group. The hold of a stalled update is in `freeze`
    /// instead.
    pub(crate) hold: Option<&'a Hold>,
    /// The reason that the group's update cannot proceed, if any.
    pub(crate) freeze: Option<Freeze>,
    /// The slots that wait for a supply check, if any do.
    pub(crate) withheld: Option<Withheld>,
    /// True if no hold, rate limit, or stop or restart request affects the group.
    pub(crate) calm: bool,
    /// True for a job that has nodes only during its scheduled runs. It has no updates.
    pub(crate) is_scheduled: bool,
    /// The limits on the first steps of the group's update.
    pub(crate) caution: Caution,
    /// The number of attempts that may own a lease, including surge attempts.
    pub(crate) owning: u32,
    /// The number of leases without a record that count towards the group's size.
    pub(crate) orphans: u32,
    /// True if orphans use up the room that a successor would need.
    pub(crate) crowded: bool,
    /// The number of leases that may still be created in this pass.
    pub(crate) room: u32,
    /// The number of ready nodes that may still restart in this pass.
    pub(crate) turns: u32,
    /// The state of the group's dependencies.
    pub(crate) dependency_status: DependencyStatus,
    /// Cache of the unmet dependencies, counting only desired revisions.
    lacks: Option<Arc<[Lack]>>,
    /// Cache of the unmet dependencies, counting any revision.
    lacks_of_any: Option<Arc<[Lack]>>,
    /// Cache of the dependencies that are being restarted or updated.
    changing: Option<Arc<[Lack]>>,
    resources: ResourceGate,
    /// Cache of the dependents that must stop first.
    pub(crate) dependents: Option<Arc<[GroupId]>>,
    /// The number of surge leases that may still be created.
    pub(crate) spare: u32,
    /// Reappeared resources of superseded attempts, by slot index.
    pub(crate) returned: BTreeMap<u32, Box<Returned>>,
    /// The update's budget, if the group has outdated nodes.
    pub(crate) budget: Option<Budget>,
    /// The placer of this pass, if the group has or needs placed nodes.
    pub(crate) placer: Option<&'a Placer<'a>>,
    /// The same placer for every group, since a node without placement can need GPUs too.
    pub(crate) gpus: &'a Placer<'a>,
    /// The decisions for nodes that must leave their location, by slot index.
    pub(crate) moves: BTreeMap<u32, Decision>,
    /// The nodes whose proof the next move waits for.
    pub(crate) unproven_moves: Vec<&'a NodeRecord>,
    /// The nodes that must go on serving, if any.
    pub(crate) traffic: Option<Box<Traffic>>,
    /// The turns that are left, for a job with `at_once`.
    pub(super) trials: Option<Box<Trials>>,
}

impl<'a> GroupContext<'a> {
    /// Builds the context of `group`, before any of its slots is decided.
    pub(crate) fn of(placer: &'a Placer<'a>, group: &GroupId, now: Timestamp) -> Self {
        let mut context = Self::without_placement(placer, group, now);

        if placer.concerns(group) {
            // A placed node may be at another provider than the one in its group's spec.
            let mut providers = placer.observed.providers().keys();
            context.calm &= providers.all(|name| placer.observed.pause_of(name, now).is_none());

            context.placer = Some(placer);
            context.moves = moves::decide(&mut context);
        }

        context
    }

    fn without_placement(placer: &'a Placer<'a>, group: &GroupId, now: Timestamp) -> Self {
        let observed = placer.observed;
        let desired = placer.shape;
        let state = observed.group(group);
        // The nodes of a renamed group are repaired as before, until its successor takes over.
        let spec = desired.group(group).or_else(|| Some(&desired.retiring(group)?.group));
        let freeze = spec.and_then(|spec| observed.freeze(group, spec.revision));

        let count = spec.map_or(0, |spec| spec.count);
        let surge = spec.map_or(0, |spec| spec.policy.update.surge(spec.count));
        let owning = state.map_or(0, |state| state.owning());
        let seconds = state.map_or(0, |state| state.owning_seconds());
        let orphans = state.map_or(0, |state| state.strays());

        // Current attempts may have `count` leases, and surge attempts `surge`. Together they must
        // stay within the sum of both, and orphans take room too.
        let free = count.saturating_add(surge).saturating_sub(owning);
        let current = owning.saturating_sub(seconds);
        let room = count.saturating_sub(current).min(free).saturating_sub(orphans);
        let spare = surge.saturating_sub(seconds).min(free.saturating_sub(orphans));

        let mut context = Self {
            observed,
            shape: desired,
            name: group.clone(),
            desired: spec,
            hold: state.and_then(|state| state.hold()).filter(|hold| blocks_steps(hold, freeze)),
            freeze,
            withheld: observed.image_checks().withheld(desired, group),
            calm: spec.is_some_and(|spec| is_calm(observed, spec, now)),
            is_scheduled: desired.schedule(group).is_some(),
            caution: Caution::of(observed, desired, group, now),
            owning,
            orphans,
            crowded: spec.is_some() && state.is_some_and(|state| state.excess_orphans(count) > 0),
            room,
            turns: serving_count::turns(state.map(AsRef::as_ref), spec.map(AsRef::as_ref), freeze),
            dependency_status: spec.map_or(DependencyStatus::Open, |spec| {
                DependencyStatus::of(observed, desired, spec)
            }),
            lacks: None,
            lacks_of_any: None,
            changing: None,
            resources: ResourceGate::of(observed, desired),
            dependents: None,
            spare,
            returned: BTreeMap::new(),
            budget: None,
            placer: None,
            gpus: placer,
            moves: BTreeMap::new(),
            unproven_moves: Vec::new(),
            traffic: Traffic::of(observed, desired, group),
            trials: Trials::of(observed, desired, group).map(Box::new),
        };

        // A scheduled job has no updates: its next run takes the new revision.
        if !context.is_scheduled
            && let Some((state, spec)) = state.zip(spec)
            && state.outdated(spec.revision).0 > 0
        {
            context.budget = Some(context.update_budget(state, spec, now));
        }

        // An update and a restart would each use the one node that may be unavailable.
        if context.budget.as_ref().is_some_and(Budget::moves) {
            context.turns = 0;
        }

        // A held group destroys nothing, not even a resource that has reappeared.
        if let (Some(state), None) = (state, context.hold) {
            context.returned = reappeared::of(state, desired.uuid);
        }

        context
    }

    /// Works out which of the group's outdated nodes may be replaced in this pass.
    fn update_budget(
        &mut self,
        state: &GroupState,
        spec: &RunNodeGroupSpec,
        now: Timestamp,
    ) -> Budget {
        let successor_blocked = self.successor_blocked().is_some();
        let has_gpus = assigns_gpus(self.observed, self.shape, spec);

        let limits = (self.shape.settings(&self.name), self.caution, has_gpus);
        let nodes = (self.observed, state);
        Budget::of(nodes, spec, limits, self.freeze, self.dependency_status, successor_blocked, now)
    }

    /// The sorted slots that need a decision although `scope` may leave them out: those that move,
    /// have a reappeared resource, or are the next to be updated.
    pub(crate) fn extra_slots(&self, scope: Scope) -> Vec<u32> {
        // An outdated node does not count as settled, so a walk of the whole group finds it anyway.
        let budget = if scope == Scope::SomeSlots { self.budget.as_ref() } else { None };
        let turns = budget.into_iter().flat_map(Budget::turns);
        let others = self.returned.keys().chain(self.moves.keys()).copied();

        let mut slots: Vec<u32> = turns.chain(others).collect();
        slots.sort_unstable();
        slots.dedup();
        slots
    }

    /// The group's spec, if the slot at `index` is desired.
    pub(crate) fn wanted(&self, index: u32) -> Option<&'a Arc<RunNodeGroupSpec>> {
        self.desired.filter(|group| index < group.count)
    }

    /// The groups or resources that keep an attempt from getting a lease or starting, if any.
    pub(crate) fn unmet_dependencies(&mut self, record: &NodeRecord) -> Option<Obstacle> {
        if let Some(rule) = self.unmet_groups(record) {
            return Some(rule.into());
        }
        self.resources.closed((self.observed, self.shape), (&record.revision, &record.spec))
    }

    /// The wait for a resource that the desired revision lists and that is not ready, if any.
    fn missing_resource(&mut self) -> Option<Obstacle> {
        let wanted = self.desired?;
        self.resources.closed((self.observed, self.shape), (&wanted.revision, &wanted.spec))
    }

    /// True if nodes of the desired revision wait for a resource.
    pub(crate) fn lacks_resources(&self) -> bool {
        let Some(wanted) = self.desired else { return false };

        let mut gate = ResourceGate::of(self.observed, self.shape);
        gate.closed((self.observed, self.shape), (&wanted.revision, &wanted.spec)).is_some()
    }

    /// The groups that keep an attempt from getting a lease or starting, if any.
    fn unmet_groups(&mut self, record: &NodeRecord) -> Option<Rule> {
        // A node of the new revision waits for the update of the groups that it depends on.
        let status = self.dependency_status;
        if status.blocks_new_revision() && self.desired?.revision == record.revision {
            return self.closed(Revisions::Desired);
        }

        let closed = self.closed(Revisions::Any)?;
        if !dependencies::is_repair(record) {
            return Some(closed);
        }

        // A repair waits for no job. Once an update has removed the job's completed node, the
        // service could otherwise replace none of the nodes that it loses.
        let lacks = self.lacks_of_any.as_deref()?.iter();
        let lacks: Arc<[Lack]> = lacks.filter(|lack| !lack.is_of_job()).cloned().collect();
        (!lacks.is_empty()).then_some(Rule::Gate(lacks))
    }

    /// The wait for the dependencies that are unmet if only nodes of `revisions` count, if any.
    fn closed(&mut self, revisions: Revisions) -> Option<Rule> {
        if self.dependency_status == DependencyStatus::Open {
            return None;
        }
        let spec = self.desired?;

        let desired_only = revisions == Revisions::Desired;
        let cache = if desired_only { &mut self.lacks } else { &mut self.lacks_of_any };
        let lacks = cache.get_or_insert_with(|| {
            dependencies::unmet(self.observed, self.shape, spec, desired_only).collect()
        });
        (!lacks.is_empty()).then(|| Rule::Gate(Arc::clone(lacks)))
    }

    /// The dependencies whose restart or update a restart of this group waits for, if any.
    pub(crate) fn changing_dependencies(&mut self) -> Option<Rule> {
        let spec = self.desired.filter(|spec| !spec.policy.after.is_empty())?;

        let (observed, shape) = (self.observed, self.shape);
        let lacks =
            self.changing.get_or_insert_with(|| dependencies::changing(observed, shape, spec));
        (!lacks.is_empty()).then(|| Rule::Gate(Arc::clone(lacks)))
    }

    /// True if a replaced or restarted node keeps its old revision.
    pub(crate) fn keeps_revisions(&self) -> bool {
        self.freeze.is_some()
            || self.desired.is_some_and(|spec| self.dependency_status.keeps_old(spec))
    }

    /// The rule for a group that has no room for another lease.
    pub(crate) fn no_room(&self, surge: u32) -> Rule {
        let count = self.desired.map_or(0, |desired| desired.count).saturating_add(surge);
        Rule::Overshoot { owning: self.owning, orphans: self.orphans, count }
    }

    /// The reason that a node removed now would get no successor: an unmet dependency, a resource
    /// that is not ready, missing code, or no room.
    pub(crate) fn successor_blocked(&mut self) -> Option<Obstacle> {
        self.closed(Revisions::Desired)
            .map(Obstacle::from)
            .or_else(|| self.missing_resource())
            .or_else(|| self.missing_code())
            .or_else(|| self.crowded.then(|| self.no_room(0).into()))
    }

    fn missing_code(&self) -> Option<Obstacle> {
        let missing = &self.observed.conditions().missing_code;
        missing.contains(&self.desired?.revision).then(|| Wait::Code.into())
    }

    /// The groups that must stop before this one does.
    pub(crate) fn dependents(&mut self) -> &Arc<[GroupId]> {
        let (observed, shape, name) = (self.observed, self.shape, &self.name);
        self.dependents.get_or_insert_with(|| dependencies::dependents(observed, shape, name))
    }
}

/// True if the group's `hold` blocks all of its steps. After a stalled update, or a rollback whose
/// nodes failed their checks, lost nodes are still repaired.
fn blocks_steps(hold: &Hold, freeze: Option<Freeze>) -> bool {
    hold.code != HoldCode::RestoredHealthFailed && !freeze.is_some_and(Freeze::is_stalled)
}

fn is_calm(observed: &ClusterState, spec: &RunNodeGroupSpec, now: Timestamp) -> bool {
    let held = observed.group(&spec.group).is_some_and(|state| state.hold().is_some());
    !held && spec.power.is_plain() && observed.pause_of(&spec.spec.provider, now).is_none()
}

/// The decision to wait for `obstacle`. With `until`, the slot is decided again at that time.
pub(crate) fn wait(obstacle: impl Into<Obstacle>, until: Option<Timestamp>) -> Decision {
    let Obstacle { rule, wait } = obstacle.into();
    Decision::Wait(Reason { rung: rule, until }, wait)
}

/// The reason behind a decision, or `None` for a steady slot.
pub(crate) fn reason(decision: &Decision) -> Option<Reason> {
    let rule = match decision {
        Decision::Steady => return None,
        Decision::Wait(reason, _) => return Some(reason.clone()),
        Decision::Command(command) => Rule::Step(command.kind().into()),
        Decision::Hook(hook) => Rule::Step(ActionKind::Hook(hook.point)),
        Decision::Start(_) => Rule::Insert,
        Decision::Move(transition) => rule_of(transition),
    };
    Some(Reason { rung: rule, until: None })
}
