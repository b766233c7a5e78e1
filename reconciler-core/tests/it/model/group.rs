//! Group-level queries of the model. Each one recounts the group's records.

use reconciler_core::{
    desired::{ClusterShape, GateCondition, Gates, GroupKind, HookPoint, RunNodeGroupSpec},
    effect::{ActionKind, CommandKind, OwnedLease},
    hold::{Hold, HoldCode},
    id::{GroupId, ProviderName},
    observed::{ClusterState, GroupState, NodeRecord, Shared, StageName},
    reconcile::{Lack, Rule},
    time::Timestamp,
};

use super::{
    hosts::Hosts,
    node::{
        Answer, by_stage, has_ended_well, has_workload, is_deleting, is_in, is_live,
        is_untouchable, may_own, may_run, runs_unseen, serves, wait,
    },
    update::{self, Update},
};

/// The model's view of a group.
pub(super) struct GroupView<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) shape: &'a ClusterShape,
    pub(super) hosts: &'a Hosts<'a>,
    pub(super) name: &'a GroupId,
    pub(super) spec: Option<&'a RunNodeGroupSpec>,
    pub(super) now: Timestamp,
    /// The moves that the update allows, if the group has outdated nodes.
    pub(super) update: Option<Update>,
    room: u32,
    pub(super) spare: u32,
    pub(super) turns: u32,
}

pub(super) fn records<'a>(
    state: &'a ClusterState,
    name: &GroupId,
) -> impl Iterator<Item = &'a NodeRecord> {
    state.group(name).into_iter().flat_map(|group| group.records()).map(AsRef::as_ref)
}

pub(super) fn second(record: &NodeRecord) -> Option<&NodeRecord> {
    record.second.as_deref().map(|second| &second.record)
}

pub(super) fn count<'a>(
    records: impl Iterator<Item = &'a NodeRecord>,
    holds: impl Fn(&NodeRecord) -> bool,
) -> u32 {
    u32::try_from(records.filter(|record| holds(record)).count()).expect("a small group")
}

pub(super) fn is_off(spec: &RunNodeGroupSpec, index: u32) -> bool {
    spec.power.is_all_off() || spec.power.off_slots(u32::MAX).any(|off| off == index)
}

pub(super) fn round(spec: &RunNodeGroupSpec, index: u32) -> u32 {
    let own = spec.power.slot_rounds().filter(|(slot, _)| *slot == index).map(|(_, round)| round);
    own.fold(spec.power.least_round(), u32::max)
}

pub(super) fn should_run(spec: &RunNodeGroupSpec, record: &NodeRecord) -> bool {
    record.slot.index < spec.count && !is_off(spec, record.slot.index)
}

/// Whether a restart was requested after the workload started.
pub(super) fn is_behind(spec: &RunNodeGroupSpec, record: &NodeRecord) -> bool {
    record.round < round(spec, record.slot.index)
}

/// The attempts of all slots.
pub(super) fn attempts(state: &ClusterState) -> impl Iterator<Item = &NodeRecord> {
    state.groups().flat_map(|(name, _)| records(state, name)).flat_map(NodeRecord::attempts)
}

/// The number of nodes in the group that should run a workload.
pub(super) fn to_run(spec: &RunNodeGroupSpec) -> u32 {
    (0..spec.count).map(|index| u32::from(!is_off(spec, index))).sum()
}

impl<'a> GroupView<'a> {
    pub(super) fn of(hosts: &'a Hosts<'a>, name: &'a GroupId, now: Timestamp) -> Self {
        let Hosts { state, shape, .. } = *hosts;
        let spec = shape.group(name).map(AsRef::as_ref);
        let (room, spare, turns) = (0, 0, 0);
        let mut view =
            Self { state, shape, hosts, name, spec, now, update: None, room, spare, turns };
        view.update = Update::of(&view);
        let (wanted, surge) = (view.wanted(), view.surge());
        let (owning, beside) = (view.owning(), view.beside());
        let taken = owning + view.orphans();
        let within = wanted.saturating_sub(owning - beside);
        let in_all = (wanted + surge).saturating_sub(owning);
        view.room = within.min(in_all).saturating_sub(view.orphans());
        view.spare = surge.saturating_sub(beside).min((wanted + surge).saturating_sub(taken));
        view.turns = view.turns_now();
        view
    }

    pub(super) fn records(&self) -> impl Iterator<Item = &'a NodeRecord> {
        records(self.state, self.name)
    }

    fn group(&self) -> Option<&'a Shared<GroupState>> {
        self.state.group(self.name)
    }

    pub(super) fn wanted(&self) -> u32 {
        self.spec.map_or(0, |spec| spec.count)
    }

    pub(super) fn surge(&self) -> u32 {
        self.spec.map_or(0, update::surge)
    }

    fn beside(&self) -> u32 {
        count(self.records().filter_map(second), may_own)
    }

    fn owning(&self) -> u32 {
        count(self.records(), may_own) + self.beside()
    }

    pub(super) fn name_conflicts(
        &self,
    ) -> impl Iterator<Item = (&'a ProviderName, &'a OwnedLease)> {
        self.group().into_iter().flat_map(|group| group.orphans())
    }

    /// The rule that blocks a create because an orphan has the record's name.
    pub(super) fn occupied(&self, record: &NodeRecord) -> Option<Rule> {
        let here = |(name, owned): &(&ProviderName, &OwnedLease)| {
            let own = owned.attempt == record.attempt.uuid && !owned.is_other_than(record.revision);
            **name == record.spec.provider && owned.slot == record.slot && !own
        };
        let (name, owned) = self.name_conflicts().find(here)?;
        Some(Rule::Occupied(name.clone(), owned.description()))
    }

    fn orphans(&self) -> u32 {
        let taking = self.name_conflicts().filter(|(_, owned)| !owned.site.spent);
        u32::try_from(taking.count()).expect("few")
    }

    pub(super) fn strays(&self) -> impl Iterator<Item = &'a OwnedLease> {
        self.name_conflicts().map(|(_, owned)| owned)
    }

    /// The reason why a successor could not be created: a closed gate, or an orphan that uses the
    /// room.
    pub(super) fn successor_blocker(&self) -> Option<Rule> {
        if let Some(lacks) = self.lacks(true) {
            return Some(lacks.why.rung);
        }
        let (orphans, count) = (self.orphans(), self.wanted());
        let present = self.records().filter(|record| record.slot.index < count);
        let taken = self::count(present, may_own) + orphans;
        let owning = self.owning();
        (orphans > 0 && taken > count).then_some(Rule::Overshoot { owning, orphans, count })
    }

    pub(super) fn hold(&self) -> Option<&'a Hold> {
        self.group().and_then(|group| group.hold())
    }

    /// The hold code of a stalled update.
    pub(super) fn stalled(&self) -> Option<HoldCode> {
        let codes =
            [HoldCode::UpdateStalled, HoldCode::IrreversibleHook, HoldCode::RestoredHealthFailed];
        self.is_updating()
            .then(|| self.hold())
            .flatten()
            .map(|hold| hold.code)
            .filter(|code| codes.contains(code))
    }

    fn is_updating(&self) -> bool {
        let target = self.spec.map(|spec| spec.revision);
        self.state.rollout(self.name).map(|rollout| rollout.target) == target && target.is_some()
    }

    /// The reason why the update cannot progress.
    pub(super) fn frozen(&self) -> Option<Rule> {
        if let Some(code) = self.stalled() {
            return Some(Rule::GroupHeld(code));
        }
        let paused = self.state.rollout(self.name).is_some_and(|rollout| rollout.paused);
        (self.is_updating() && paused).then_some(Rule::UpdatePaused)
    }

    /// The hold that stops all steps of the group. An update's hold only freezes the update.
    pub(super) fn holds(&self) -> Option<Answer> {
        let hold = self.hold().filter(|hold| hold.code != HoldCode::RestoredHealthFailed);
        let hold = hold.filter(|_| self.stalled().is_none())?;
        Some(wait(Rule::GroupHeld(hold.code), None))
    }

    /// A ready node may restart while no effect is open and every node that should be ready is.
    fn turns_now(&self) -> u32 {
        let Some(spec) = self.spec else { return 0 };
        let busy = |r: &NodeRecord| {
            [Some(r), second(r)]
                .iter()
                .flatten()
                .any(|r| r.pending.is_some() || r.ambiguity.is_some())
        };
        let all_serve = count(self.records(), serves) == self.to_serve(spec);
        let moves = self.update.as_ref().is_some_and(Update::moves);
        u32::from(count(self.records(), busy) == 0 && all_serve && !moves)
    }

    pub(super) fn to_serve(&self, spec: &RunNodeGroupSpec) -> u32 {
        let kept_away = |r: &NodeRecord| {
            let is_stuck = self.stalled().is_some() && r.revision == spec.revision && !serves(r);
            should_run(spec, r) && (is_stuck || runs_unseen(r))
        };
        to_run(spec) - count(self.records(), kept_away)
    }

    /// The number of nodes that count towards `max_unavailable`. Unreachable ones do not, unless
    /// stopping `limit` nodes could stop all reachable ones.
    pub(super) fn unavailable(&self, spec: &RunNodeGroupSpec, limit: u32) -> u32 {
        let are_enough = count(self.records(), serves) > limit;
        let excused = |r: &NodeRecord| are_enough && should_run(spec, r) && runs_unseen(r);
        let available = |r: &NodeRecord| r.slot.index < spec.count && (serves(r) || excused(r));
        to_run(spec).saturating_sub(count(self.records(), available))
    }

    /// The closed gates, counting either only desired revisions or any revision.
    fn lacks(&self, as_wanted: bool) -> Option<Answer> {
        let lacks = self.lacking(as_wanted);
        (!lacks.is_empty()).then(|| wait(Rule::Gate(lacks.into()), None))
    }

    /// The dependencies, near or far, whose restart or update a restart of this group waits for.
    pub(super) fn changing(&self) -> Option<Rule> {
        let direct = &self.spec?.policy.after;
        let (mut open, mut visited): (Vec<_>, Vec<_>) = (direct.iter().collect(), Vec::new());
        let mut lacks = Vec::new();
        while let Some((name, condition)) = open.pop() {
            let Some(spec) = self.shape.group(name).filter(|_| !visited.contains(&name)) else {
                continue;
            };
            visited.push(name);
            open.extend(&spec.policy.after);
            let (other, all) = (Self::of(self.hosts, name, self.now), || records(self.state, name));
            let is_stuck = other.hold().is_some()
                || other.frozen().is_some()
                || all().flat_map(NodeRecord::attempts).any(|one| one.hold.is_some());
            if self.state.group(name).is_none() || to_run(spec) == 0 || is_stuck {
                continue;
            }
            let reached = count(all(), |one| match condition {
                GateCondition::Started => one.is_started(),
                GateCondition::Ready => one.is_ready(),
                GateCondition::Completed => one.is_completed(),
            });
            let fails = |one: &NodeRecord| one.backoff.failures > 0 && !one.is_ready();
            let is_starting = !direct.contains_key(name)
                && !all().flat_map(NodeRecord::attempts).any(fails)
                && reached < to_run(spec);
            let outdated = count(all(), |one| one.revision != spec.revision);
            let is_changing =
                |one: &NodeRecord| second(one).is_some() || one.round < round(spec, one.slot.index);
            if is_starting || outdated > 0 || all().any(is_changing) {
                let (group, condition, want) = (name.clone(), *condition, spec.count);
                lacks.push(Lack { group, condition, have: 0, want, held: 0, off: 0, outdated });
            }
        }
        (!lacks.is_empty()).then(|| Rule::Gate(lacks.into()))
    }

    fn lacking(&self, as_wanted: bool) -> Vec<Lack> {
        let after = self.spec.into_iter().flat_map(|spec| &spec.policy.after);
        after.filter_map(|(on, what)| self.lack(on, *what, as_wanted)).collect()
    }

    /// A new revision needs the desired revisions of its dependencies. Other revisions accept any,
    /// and a repair does not wait for jobs.
    pub(super) fn closed_to(&self, record: &NodeRecord) -> Option<Answer> {
        let spec = self.spec?;
        if record.revision == spec.revision && self.is_new(spec) && self.awaits_update() {
            return self.lacks(true);
        }
        let repair = record.policy.kind == GroupKind::Service && record.backoff.failures > 0;
        let mut lacks = self.lacking(false);
        lacks.retain(|lack| !repair || lack.condition != GateCondition::Completed);
        (!lacks.is_empty()).then(|| wait(Rule::Gate(lacks.into()), None))
    }

    pub(super) fn awaits_update(&self) -> bool {
        let service = self.spec.filter(|spec| spec.policy.kind == GroupKind::Service);
        let old = service.is_some_and(|spec| self.records().any(|r| r.revision != spec.revision));
        let job = |lack: &Lack| lack.condition == GateCondition::Completed;
        self.lacking(true).iter().any(|lack| lack.outdated > 0 || (old && job(lack)))
    }

    /// Whether each node stays at its current revision.
    pub(super) fn keeps(&self) -> bool {
        let new = self.spec.is_some_and(|s| s.policy.kind == GroupKind::Service && self.is_new(s));
        self.frozen().is_some() || (new && self.awaits_update())
    }

    fn is_new(&self, spec: &RunNodeGroupSpec) -> bool {
        let of_it = |r: &NodeRecord| r.revision == spec.revision;
        let none_serves = !self.records().any(|r| of_it(r) && serves(r));
        match self.state.rollout(self.name) {
            None if self.records().all(of_it) => self.records().all(|r| r.begun.is_none()),
            Some(update) if update.prior.iter().any(|p| p.revision == spec.revision) => false,
            Some(update) if self.is_updating() => {
                none_serves && !update.reverts && update.done == 0
            }
            None | Some(_) => none_serves,
        }
    }

    fn lack(&self, on: &GroupId, condition: GateCondition, as_wanted: bool) -> Option<Lack> {
        let spec = self.shape.group(on)?;
        let other = |r: &NodeRecord| as_wanted && r.revision != spec.revision;
        let there = |r: &NodeRecord| {
            let failed = is_in(r, &[StageName::Failed]);
            match condition {
                GateCondition::Started => {
                    (has_workload(r) || has_ended_well(r)) && !failed && !is_deleting(r)
                }
                GateCondition::Ready => serves(r),
                GateCondition::Completed => has_ended_well(r) && !is_deleting(r),
            }
        };
        let held = |r: &NodeRecord| [Some(r), second(r)].iter().flatten().any(|r| r.hold.is_some());
        let lack = Lack {
            group: on.clone(),
            condition,
            have: count(records(self.state, on), |r| {
                there(r) && !other(r) && r.slot.index < spec.count
            }),
            want: spec.count,
            held: count(records(self.state, on), held),
            off: spec.count - to_run(spec),
            outdated: count(records(self.state, on), other),
        };
        (lack.have < lack.want).then_some(lack)
    }

    /// The dependents that should be removed or stopped but may still be running.
    pub(super) fn dependents(&self) -> Option<Answer> {
        let ends = |name: &GroupId| {
            let n_wanted = self.shape.group(name).map_or(0, |spec| spec.count);
            let beyond =
                |r: &NodeRecord| r.slot.index >= n_wanted && !is_untouchable(r) && may_run(r);
            let hold = self.state.group(name).and_then(|group| group.hold());
            let free = hold.is_none_or(|hold| hold.code.is_of_update());
            let stops = |r: &NodeRecord| {
                let off = self.shape.group(name).is_some_and(|spec| is_off(spec, r.slot.index));
                off && free && r.hold.is_none() && r.outage().is_none() && is_live(r) && may_run(r)
            };
            // Holds do not delay an expiry.
            let mut all = records(self.state, name).flat_map(NodeRecord::attempts);
            let is_passed = self.shape.budget().expiry.groups.contains_key(self.name)
                && (hold.is_some() || all.any(|one| one.hold.is_some()));
            !is_passed && records(self.state, name).any(|r| beyond(r) || stops(r))
        };
        let first = |name: &GroupId| {
            let waits = self.waits(&[name], self.name, &|between| !ends(between));
            ends(name) && waits && !self.waits(&[self.name], name, &|_| true)
        };
        let names = self.state.groups().map(|(name, _)| name).filter(|name| first(name));
        let names: Vec<_> = names.cloned().collect();
        (!names.is_empty()).then(|| wait(Rule::Dependents(names.into()), None))
    }

    /// Whether the first group of `path` depends on `on`, directly or through groups that satisfy
    /// `passed`.
    fn waits(&self, path: &[&GroupId], on: &GroupId, passed: &dyn Fn(&GroupId) -> bool) -> bool {
        let gates = self.state.group(path[0]).and(self.gates(path[0]));
        let mut next = gates.into_iter().flat_map(Gates::keys).filter(|it| !path.contains(it));
        next.any(|it| it == on || (passed(it) && self.waits(&[&[it], path].concat(), on, passed)))
    }

    fn gates(&self, name: &GroupId) -> Option<&'a Gates> {
        match self.shape.group(name) {
            Some(spec) => Some(&spec.policy.after),
            None => records(self.state, name).next().map(|record| &record.policy.after),
        }
    }

    /// The next step of an attempt that no rule holds back.
    pub(super) fn next_step(&mut self, record: &NodeRecord, beside: bool) -> Answer {
        let elsewhere = self.hosts.before_create(record);
        elsewhere.unwrap_or_else(|| self.admits(by_stage(record, self.now), record, beside))
    }

    /// Admits a step unless a stalled update, a gate or a lack of room blocks it.
    fn admits(&mut self, step: Answer, record: &NodeRecord, beside: bool) -> Answer {
        let is = |kind: CommandKind| step.why.rung == Rule::Step(kind.into());
        let creates = is(CommandKind::CreateLease);
        if creates
            && self.stalled().is_some()
            && self.spec.map(|s| s.revision) == Some(record.revision)
        {
            return self.frozen().map_or(step, |rule| wait(rule, None));
        }
        let pre_start = step.why.rung == Rule::Step(ActionKind::Hook(HookPoint::PreStart));
        if (creates || is(CommandKind::StartBootstrap) || pre_start)
            && let Some(lacks) = self.closed_to(record)
        {
            return lacks;
        }
        if !creates {
            return step;
        }
        let (owning, orphans) = (self.owning(), self.orphans());
        if let Some(rule) = self.occupied(record) {
            return wait(rule, None);
        }
        if let Some(old) = second(record)
            && old
                .deletion
                .is_some_and(|it| it.reason == reconciler_core::observed::DeleteReason::Superseded)
            && (&old.spec.provider, old.spec.site()) == (&record.spec.provider, record.spec.site())
            && !old.is_destroyed()
        {
            return wait(Rule::AwaitSecondGone(old.attempt.ordinal), None);
        }
        let surge = if beside { self.surge() } else { 0 };
        let room = if beside { &mut self.spare } else { &mut self.room };
        if *room == 0 {
            let count = self.wanted() + surge;
            return wait(Rule::Overshoot { owning, orphans, count }, None);
        }
        *room -= 1;
        step
    }
}
