//! The model's rules for updates: which nodes are replaced, and what a surge attempt does.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{Amount, GroupKind, RunNodeGroupSpec, UpdateMode},
    limits,
    observed::{DeleteReason, NodeRecord, NodeStage, StageName, SurgeAttempt},
    reconcile::Rule,
};

use super::{
    group::{GroupView, count, is_off, second},
    node::{
        Answer, act, backs_off, forbidden, has_ended_well, is_deleting, is_destroyed, is_held,
        is_in, is_live, is_on_trial, is_untouchable, may_own, may_run, open, probe_rule,
        ready_since, serves, unproven, wait,
    },
    proof,
};

/// How an outdated node is replaced.
pub(super) enum Turn {
    Goes,
    Beside,
    Waits,
}

/// The moves that a group's update allows now.
pub(super) struct Update {
    frozen: Option<Rule>,
    successor_blocker: Option<Rule>,
    /// The slots whose name an orphan has taken, by index.
    occupied: BTreeMap<u32, Rule>,
    keeps: bool,
    recreates: bool,
    hold: Option<reconciler_core::hold::HoldCode>,
    /// The number of outdated nodes that still exist.
    left: u32,
    /// The ready nodes that may be replaced, lowest index first.
    replace: Vec<u32>,
    beside: Vec<u32>,
    /// The reason why the other nodes wait.
    budget: Rule,
}

fn of(amount: Amount, count: u32, up: u32) -> u32 {
    match amount {
        Amount::Nodes(nodes) => nodes,
        Amount::Percent(percent) => (count * percent + up) / 100,
    }
}

/// The number of nodes allowed beyond the count. A percentage is rounded up.
pub(super) fn surge(spec: &RunNodeGroupSpec) -> u32 {
    let update = &spec.policy.update;
    let most = of(update.max_surge, spec.count, 99).min(spec.count);
    if update.mode == UpdateMode::Recreate { 0 } else { most }
}

/// The number of nodes that may be unavailable. A percentage is rounded down. Without surge it is
/// at least one.
pub(super) fn unavailable(spec: &RunNodeGroupSpec) -> u32 {
    let update = &spec.policy.update;
    if update.mode == UpdateMode::Recreate {
        return spec.count;
    }
    let least = u32::from(surge(spec) == 0);
    of(update.max_unavailable, spec.count, 0).max(least).min(spec.count)
}

/// Whether an outdated node of a service is repaired as it is, because its candidate cannot serve yet.
pub(super) fn covers_for_candidate(record: &NodeRecord, spec: &RunNodeGroupSpec) -> bool {
    let is_starting =
        |other: &NodeRecord| other.revision == spec.revision && is_live(other) && !serves(other);
    let rolls = spec.policy.kind == reconciler_core::desired::GroupKind::Service
        && spec.policy.update.mode == UpdateMode::Rolling;
    rolls && record.revision != spec.revision && second(record).is_some_and(is_starting)
}

impl Update {
    pub(super) fn of(view: &GroupView<'_>) -> Option<Self> {
        let spec = view.spec?;
        let other = |r: &NodeRecord| r.revision != spec.revision;
        if count(view.records(), other) == 0 {
            return None;
        }
        let within = || view.records().filter(|r| r.slot.index < spec.count);
        let missing = view.unavailable(spec, unavailable(spec));
        let beside = count(view.records(), |r| second(r).is_some());
        let (surge_max, unavailable_max) = (surge(spec), unavailable(spec));
        let unchecked = view.unproven_of_update();
        let young = |r: &NodeRecord| {
            let proven =
                |at: reconciler_core::time::Timestamp| at.after(spec.policy.update.observation);
            let is_observed = ready_since(r).is_some_and(|at| proven(at) > view.now);
            serves(r)
                && !other(r)
                && (is_observed || unchecked.iter().any(|one| one.slot == r.slot))
        };
        let may_add = surge_max.saturating_sub(beside) as usize;
        let on_trial = count(view.records(), |r| !other(r) && is_on_trial(r));
        let taken = missing + on_trial + count(within(), |r| young(r) && !is_on_trial(r));
        let is_job = spec.policy.kind == reconciler_core::desired::GroupKind::Job && surge_max == 0;
        let free = if is_job { spec.count } else { unavailable_max.saturating_sub(taken) };
        let free = if view.successor_blocker().is_some() { 0 } else { free };
        let (may_add, may_take) = view.cautious(may_add, free as usize);
        let is_replaced =
            |r: &&NodeRecord| serves(r) && other(r) && second(r).is_none() && !is_untouchable(r);
        let named = |r: &&NodeRecord| view.occupied(r).is_none();
        let mut next: Vec<u32> =
            within().filter(is_replaced).filter(named).map(|r| r.slot.index).collect();
        if view.frozen().is_some() || view.hold().is_some() || view.awaits_update() {
            next.clear();
        }
        let replace = next.split_off(may_add.min(next.len()));
        Some(Self {
            frozen: view.frozen(),
            successor_blocker: view.successor_blocker(),
            occupied: view
                .records()
                .filter_map(|r| Some((r.slot.index, view.occupied(r)?)))
                .collect(),
            keeps: view.keeps(),
            recreates: spec.policy.update.mode == UpdateMode::Recreate,
            hold: view.hold().map(|hold| hold.code),
            left: count(view.records(), |r| other(r) && !is_destroyed(r)),
            replace: replace.into_iter().take(may_take).collect(),
            beside: next,
            budget: Rule::AwaitTurn {
                unavailable: missing,
                unavailable_max,
                surge: beside,
                surge_max,
            },
        })
    }

    /// Whether a ready node is replaced in this pass.
    pub(super) fn moves(&self) -> bool {
        !self.recreates && self.replace.len() + self.beside.len() > 0
    }

    pub(super) fn turn(&self, record: &NodeRecord, off: bool) -> Turn {
        let index = record.slot.index;
        let missed = serves(record) || second(record).is_some();
        let beside = self.beside.contains(&index);
        let successor_blocker =
            self.successor_blocker.is_some() || self.occupied.contains_key(&index);
        let stays =
            successor_blocker && !beside && if off { may_run(record) } else { may_own(record) };
        if self.keeps || stays || (self.recreates && self.hold.is_some() && serves(record)) {
            Turn::Waits
        } else if self.recreates || (beside && off) {
            Turn::Goes
        } else if beside {
            Turn::Beside
        } else if !missed || self.replace.contains(&index) {
            Turn::Goes
        } else {
            Turn::Waits
        }
    }

    pub(super) fn waits(&self, index: u32) -> Rule {
        let occupied = || self.occupied.get(&index).cloned();
        let known =
            self.frozen.clone().or_else(occupied).or_else(|| self.successor_blocker.clone());
        known.unwrap_or_else(|| self.budget.clone())
    }

    pub(super) fn awaits_others(&self) -> Option<Answer> {
        let waits = self.recreates && self.left > 0 && !self.keeps;
        waits.then(|| wait(Rule::AwaitOthersGone { left: self.left }, None))
    }
}

impl GroupView<'_> {
    /// Decides the surge attempt of a slot.
    pub(super) fn beside_it(&mut self, present: &NodeRecord, beside: &SurgeAttempt) -> Answer {
        let record = &beside.record;
        let index = present.slot.index;
        let goes = |s: &RunNodeGroupSpec| s.revision != present.revision || self.must_move(present);
        let wanted = self.spec.filter(|s| index < s.count && goes(s));
        let wanted = wanted.filter(|spec| !is_off(spec, index));
        let answer = forbidden(record)
            .or_else(|| self.beside_gone(present, record, wanted))
            .or_else(|| self.unreachable_beside(record))
            .or_else(|| self.held_group(record, wanted.is_some()))
            .or_else(|| self.takes_over(present, record, wanted))
            .or_else(|| beside_to_go(record, wanted))
            .or_else(|| open(record, self.now))
            .or_else(|| self.held_back(record))
            .or_else(|| self.gives_up(record))
            .or_else(|| self.promotes(beside));
        answer.unwrap_or_else(|| self.next_step(record, true))
    }

    fn beside_gone(
        &self,
        present: &NodeRecord,
        record: &NodeRecord,
        wanted: Option<&RunNodeGroupSpec>,
    ) -> Option<Answer> {
        if !is_destroyed(record) {
            return None;
        }
        let Some(wanted) = wanted.filter(|_| serves(present)) else {
            return Some(act(Rule::Reap));
        };
        let ended_well = matches!(record.stage, NodeStage::Destroyed { failure: None, .. });
        let is_old_copy = (record.revision == present.revision || ended_well)
            && record.attempt.ordinal < present.attempt.ordinal;
        let other = (record.revision != wanted.revision || is_old_copy).then(|| act(Rule::Reap));
        let waits = self
            .holds()
            .or(other)
            .or_else(|| self.frozen().map(|rule| wait(rule, None)))
            .or_else(|| is_held(record))
            .or_else(|| backs_off(record, self.now));
        let place = || self.hosts.place(&record.slot, &wanted.spec.provider, Some(record));
        Some(waits.unwrap_or_else(|| act(Rule::Restart).at(place())))
    }

    /// Promotes a candidate without further checks if the current attempt is destroyed.
    fn takes_over(
        &self,
        present: &NodeRecord,
        record: &NodeRecord,
        wanted: Option<&RunNodeGroupSpec>,
    ) -> Option<Answer> {
        let fits = wanted.is_some_and(|wanted| {
            wanted.revision == record.revision && !covers_for_candidate(present, wanted)
        });
        let free = self.stalled().is_none() && is_destroyed(present);
        (fits && free && is_live(record)).then(|| act(Rule::Promote))
    }

    /// Checks the conditions of a promotion, in order.
    fn promotes(&self, beside: &SurgeAttempt) -> Option<Answer> {
        let record = &beside.record;
        if is_deleting(record) {
            return None;
        }
        let stalls = self.frozen().filter(|_| self.stalled().is_some() && serves(record));
        if let Some(rule) = stalls {
            return Some(wait(rule, None));
        }
        if record.policy.kind == GroupKind::Job && has_ended_well(record) {
            return Some(act(Rule::Promote));
        }
        if let Some(unproven) = unproven(record) {
            return Some(unproven);
        }
        let proven = proof::observation_end(self.state, record)?;
        if let Some(closed) = self.closed_to(record) {
            return Some(closed);
        }
        let until = self.trial_ends().map_or(proven, |ends| ends.max(proven));
        if self.now < until {
            return Some(wait(Rule::Observing, Some(until)));
        }
        if let Some(kind) = proof::awaited_probe(self.state, record) {
            return Some(wait(probe_rule(record, kind), None));
        }
        let fresh = beside.seen.filter(|at| proven <= *at);
        if fresh.is_some_and(|at| self.now.since(at) <= limits::FRESH_LOOK) {
            return Some(act(Rule::Promote));
        }
        Some(wait(Rule::Verifying, beside.look_at.filter(|at| self.now < *at)))
    }
}

fn beside_to_go(record: &NodeRecord, wanted: Option<&RunNodeGroupSpec>) -> Option<Answer> {
    if is_deleting(record) {
        return None;
    }
    let go = |reason| Some(act(Rule::BeginDelete(reason)));
    let Some(wanted) = wanted else { return go(DeleteReason::Undesired) };
    if is_in(record, &[StageName::Failed]) {
        return go(DeleteReason::Failed);
    }
    if record.revision != wanted.revision {
        return go(DeleteReason::Replaced);
    }
    (record.policy != wanted.policy).then(|| act(Rule::Retune))
}
