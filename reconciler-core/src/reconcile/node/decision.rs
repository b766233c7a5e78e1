//! What a pass can decide for a slot, and what the slots of a group share while it does.

use alloc::{boxed::Box, collections::BTreeMap, sync::Arc};

use super::{reappeared, serving_count};
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    effect::{ActionKind, HookRun, NodeManagerCommand},
    fold::{Returned, Transition},
    hold::{Hold, HoldCode},
    id::GroupId,
    observed::{ClusterState, Freeze, NodeRecord},
    reconcile::{
        dependencies,
        dependencies::{Lack, Passage},
        explain::reason::{Reason, Rule, rung_of},
        rollout::budget::Budget,
    },
    time::Timestamp,
};

/// What a slot does in this pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Nothing: it is as it should be.
    Steady,
    /// It waits.
    Wait(Reason),
    /// A command goes out.
    Command(NodeManagerCommand),
    /// A hook runs.
    Hook(Box<HookRun>),
    /// It gets its first record.
    Start(Arc<RunNodeGroupSpec>),
    /// Its record changes.
    Move(Transition),
}

/// What a group's slots share.
pub(crate) struct GroupContext<'a> {
    pub(crate) observed: &'a ClusterState,
    pub(crate) shape: &'a ClusterShape,
    pub(crate) name: GroupId,
    pub(crate) desired: Option<&'a Arc<RunNodeGroupSpec>>,
    /// The hold that keeps its slots from any step; not that of an update, which only freezes it.
    pub(crate) hold: Option<&'a Hold>,
    /// Why nothing moves to the revision of its update.
    pub(crate) freeze: Option<Freeze>,
    /// True if no hold, no pause of a provider and no word of power bears on any of its slots.
    pub(crate) calm: bool,
    pub(crate) owning: u32,
    pub(crate) orphans: u32,
    /// True if something without a record has the place of who would follow.
    pub(crate) crowded: bool,
    /// How many more leases may come to be in this pass.
    pub(crate) room: u32,
    /// How many more of those that serve may begin anew in this pass.
    pub(crate) turns: u32,
    /// How its gates stand.
    pub(crate) passage: Passage,
    /// What its gates lack at the wanted revisions, once that was asked.
    lacks: Option<Arc<[Lack]>>,
    /// What they lack at any revision, once that was asked.
    lacks_of_any: Option<Arc<[Lack]>>,
    /// Which groups go before what is to go of it, once that was asked.
    pub(crate) dependents: Option<Arc<[GroupId]>>,
    /// How many more may come to be beside present attempts.
    pub(crate) spare: u32,
    /// What came back of attempts that others have taken over from, by the index of the slot.
    pub(crate) returned: BTreeMap<u32, Box<Returned>>,
    /// What its update may do, if nodes of another revision are there.
    pub(crate) budget: Option<Budget>,
}

impl<'a> GroupContext<'a> {
    /// What the slots of `group` share, before any of them is decided.
    pub(crate) fn of(
        observed: &'a ClusterState,
        desired: &'a ClusterShape,
        group: &GroupId,
        now: Timestamp,
    ) -> Self {
        let state = observed.group(group);
        let spec = desired.group(group);
        let owning = state.map_or(0, |g| g.owning());
        let seconds = state.map_or(0, |g| g.owning_seconds());
        let freeze = spec.and_then(|spec| observed.freeze(group, spec.revision));
        let surge = spec.map_or(0, |g| g.policy.update.surge(g.count));
        let orphans = state.map_or(0, |g| g.strays());
        let count = spec.map_or(0, |g| g.count);
        // Nodes that failed the checks after a rollback are still repaired.
        let blocks = |hold: &&Hold| {
            hold.code != HoldCode::RestoredHealthFailed && !freeze.is_some_and(Freeze::is_stalled)
        };
        let mut context = Self {
            observed,
            shape: desired,
            name: group.clone(),
            desired: spec,
            hold: state.and_then(|g| g.hold()).filter(blocks),
            freeze,
            calm: spec.is_some_and(|spec| is_calm(observed, spec, now)),
            owning,
            orphans,
            crowded: state.zip(spec).is_some_and(|(state, spec)| state.crowded(spec.count) > 0),
            room: count
                .saturating_sub(owning.saturating_sub(seconds))
                .min(count.saturating_add(surge).saturating_sub(owning))
                .saturating_sub(orphans),
            turns: serving_count::turns(state.map(AsRef::as_ref), spec.map(AsRef::as_ref), freeze),
            passage: spec.map_or(Passage::Open, |spec| Passage::of(observed, desired, spec)),
            lacks: None,
            lacks_of_any: None,
            dependents: None,
            spare: surge
                .saturating_sub(seconds)
                .min(count.saturating_add(surge).saturating_sub(owning).saturating_sub(orphans)),
            returned: BTreeMap::new(),
            budget: None,
        };
        let updating = state.zip(spec).filter(|(state, spec)| state.outdated(spec.revision).0 > 0);
        if let Some((state, spec)) = updating {
            let unfollowed = context.unfollowed().is_some();
            context.budget =
                Some(Budget::of(state, spec, freeze, context.passage, unfollowed, now));
        }
        // An update and a restart would each take the one node that may be missing.
        if context.budget.as_ref().is_some_and(Budget::moves) {
            context.turns = 0;
        }
        if let Some(state) = state.filter(|_| context.hold.is_none()) {
            context.returned = reappeared::of(state, desired.uuid);
        }
        context
    }

    pub(crate) fn wanted(&self, index: u32) -> Option<&'a Arc<RunNodeGroupSpec>> {
        self.desired.filter(|group| index < group.count)
    }

    /// The gates that keep an attempt from getting a lease and from starting, if any does.
    pub(crate) fn closed_to(&mut self, record: &NodeRecord) -> Option<Rule> {
        let new = self.passage.bars_new() && self.desired?.revision == record.revision;
        let closed = self.closed(new)?;
        if new || !dependencies::is_repair(record) {
            return Some(closed);
        }
        let lacks = self.lacks_of_any.as_deref()?.iter();
        let lacks: Arc<[Lack]> = lacks.filter(|lack| !lack.is_of_job()).cloned().collect();
        (!lacks.is_empty()).then_some(Rule::Gate(lacks))
    }

    fn closed(&mut self, as_wanted: bool) -> Option<Rule> {
        let spec = self.desired.filter(|_| self.passage != Passage::Open)?;
        let known = if as_wanted { &mut self.lacks } else { &mut self.lacks_of_any };
        let lacks = known.get_or_insert_with(|| {
            dependencies::lacking(self.observed, self.shape, spec, as_wanted).collect()
        });
        (!lacks.is_empty()).then(|| Rule::Gate(Arc::clone(lacks)))
    }

    /// True if whatever begins anew does so at the revision that it had.
    pub(crate) fn keeps_revisions(&self) -> bool {
        self.freeze.is_some() || self.desired.is_some_and(|spec| self.passage.keeps_old(spec))
    }

    /// Why nothing more may come to be.
    pub(crate) fn one_too_many(&self, surge: u32) -> Rule {
        let count = self.desired.map_or(0, |desired| desired.count).saturating_add(surge);
        Rule::Overshoot { owning: self.owning, orphans: self.orphans, count }
    }

    /// Why who goes now would not be followed: its gates are closed, or it would be one too many.
    pub(crate) fn unfollowed(&mut self) -> Option<Rule> {
        self.closed(true).or_else(|| self.crowded.then(|| self.one_too_many(0)))
    }

    pub(crate) fn dependents(&mut self) -> &Arc<[GroupId]> {
        let (observed, shape, name) = (self.observed, self.shape, &self.name);
        self.dependents.get_or_insert_with(|| dependencies::dependents(observed, shape, name))
    }
}

fn is_calm(observed: &ClusterState, spec: &RunNodeGroupSpec, now: Timestamp) -> bool {
    let held = observed.group(&spec.group).is_some_and(|state| state.hold().is_some());
    !held && spec.power.is_plain() && observed.pause_of(&spec.spec.provider, now).is_none()
}

pub(crate) fn wait(rung: Rule, until: Option<Timestamp>) -> Decision {
    Decision::Wait(Reason { rung, until })
}

/// The rung that a decision stands on.
pub(crate) fn reason(decision: &Decision) -> Option<Reason> {
    let rung = match decision {
        Decision::Steady => return None,
        Decision::Wait(reason) => return Some(reason.clone()),
        Decision::Command(command) => Rule::Step(command.kind().into()),
        Decision::Hook(hook) => Rule::Step(ActionKind::Hook(hook.point)),
        Decision::Start(_) => Rule::Insert,
        Decision::Move(transition) => rung_of(transition),
    };
    Some(Reason { rung, until: None })
}
