//! The model's rules for a slot's current attempt. The first rule that applies decides.

use reconciler_core::{
    desired::{GroupKind, ProbeKind, RunNodeGroupSpec},
    hold::HoldCode,
    limits,
    observed::{DeleteReason, NodeRecord, StageName},
    reconcile::Rule,
};

use super::{
    group::{GroupView, count, is_off, round, second},
    node::{
        Answer, act, backs_off, failing, forbidden, gives_up, has_ended_well, has_workload,
        holds_cleanup, is_deleting, is_destroyed, is_held, is_in, is_live, may_run, open,
        post_stop, pre_stop_has_run, serves, stop, wait,
    },
    update::covers_for_candidate,
    update::{Turn, Update},
};

impl GroupView<'_> {
    /// Decides the current attempt of one slot.
    pub(super) fn present(&mut self, record: &NodeRecord) -> Answer {
        let index = record.slot.index;
        let wanted = self.spec.filter(|spec| index < spec.count);
        if wanted.is_some_and(|spec| is_as_wanted(record, spec)) && !pre_stop_has_run(record) {
            return wait(Rule::Steady, None);
        }
        let answer = forbidden(record)
            .or_else(|| self.old_copy(record, wanted.is_some()))
            .or_else(|| self.gone(record, wanted))
            .or_else(|| self.unreachable(record, wanted))
            .or_else(|| self.held_group(record, wanted.is_some()))
            .or_else(|| self.to_go(record, wanted))
            .or_else(|| open(record, self.now))
            .or_else(|| self.held_back(record))
            .or_else(|| self.power(record, wanted))
            .or_else(|| self.gives_up(record));
        let answer = answer.unwrap_or_else(|| self.next_step(record, false));
        self.in_turn(answer, record, wanted)
    }

    /// Under a stalled update, a failure that would trip the brake waits for the existing hold.
    pub(super) fn gives_up(&self, record: &NodeRecord) -> Option<Answer> {
        let revived =
            |r: &NodeRecord| r.revived.iter().any(|at| self.now.since(*at) < limits::MASS_WINDOW);
        let most = record.policy.mass_max(count(self.records(), |_| true));
        let believed = revived(record) || record.health.as_ref().is_some_and(|it| it.believed);
        let sign = failing(record) == Some(ProbeKind::Liveness) && !believed;
        let held = self.stalled().filter(|_| sign && count(self.records(), revived) >= most);
        gives_up(record).map(|ends| held.map_or(ends, |code| wait(Rule::GroupHeld(code), None)))
    }

    /// Decides a destroyed attempt.
    fn gone(&self, record: &NodeRecord, wanted: Option<&RunNodeGroupSpec>) -> Option<Answer> {
        if !is_destroyed(record) {
            return None;
        }
        let Some(wanted) = wanted else {
            let beside = second(record).map(|other| other.attempt.ordinal);
            let waits = |ordinal| wait(Rule::AwaitSecondGone(ordinal), None);
            return Some(beside.map_or_else(|| act(Rule::Reap), waits));
        };
        let same = record.revision == wanted.revision;
        let needs_restart = record.round < round(wanted, record.slot.index);
        let covers = covers_for_candidate(record, wanted);
        let keeps = self.keeps() || covers;
        let stays = (same || keeps) && !needs_restart;
        let stalls = || self.frozen().filter(|_| same && self.stalled().is_some());
        let waits = self
            .holds()
            .or_else(|| if same || covers { None } else { self.awaits_others(record) })
            .or_else(|| stalls().map(|rule| wait(rule, None)))
            .or_else(|| if stays { is_held(record) } else { None })
            .or_else(|| if stays { backs_off(record, self.now) } else { None });
        let spec = if keeps { record.spec.declared() } else { wanted.spec.clone() };
        let place = || self.hosts.place(&record.slot, &spec.provider, Some(record));
        Some(waits.unwrap_or_else(|| act(Rule::Restart).at(place())))
    }

    fn awaits_others(&self, record: &NodeRecord) -> Option<Answer> {
        let candidate = second(record).filter(|other| is_live(other) && self.stalled().is_none());
        if let Some(candidate) = candidate {
            return Some(wait(Rule::AwaitCandidate(candidate.attempt.ordinal), None));
        }
        self.update.as_ref().and_then(Update::awaits_others)
    }

    /// A held group takes no step unless the whole group is being removed.
    pub(super) fn held_group(&self, record: &NodeRecord, wanted: bool) -> Option<Answer> {
        let hold = self.holds()?;
        let leaves = self.wanted() == 0 && !wanted;
        let sign = hold.why.rung == Rule::GroupHeld(HoldCode::MassUnhealthy)
            && failing(record) == Some(ProbeKind::Liveness);
        let own = &record.policy.probes.liveness;
        let withdrawn = self.spec.is_some_and(|spec| spec.policy.probes.liveness != *own);
        let answer = if sign && withdrawn { act(Rule::Retune) } else { hold };
        (!leaves).then(|| open(record, self.now).unwrap_or(answer))
    }

    /// Decides an attempt that is surplus, failed, outdated, due for a rerun, or has an old policy.
    fn to_go(&self, record: &NodeRecord, wanted: Option<&RunNodeGroupSpec>) -> Option<Answer> {
        if is_deleting(record) {
            return None;
        }
        let go = |reason| Some(act(Rule::BeginDelete(reason)));
        let unless_open = |waits| Some(open(record, self.now).unwrap_or(waits));
        let Some(wanted) = wanted else {
            return match self.dependents().filter(|_| may_run(record) || self.spec.is_none()) {
                Some(dependents) => unless_open(dependents),
                None => go(DeleteReason::Undesired),
            };
        };
        if is_in(record, &[StageName::Failed]) {
            return go(DeleteReason::Failed);
        }
        if record.revision != wanted.revision {
            let off = is_off(wanted, record.slot.index);
            match self.update.as_ref().map_or(Turn::Goes, |update| update.turn(record, off)) {
                Turn::Goes => return go(DeleteReason::Replaced),
                Turn::Beside => {
                    let place = self.hosts.place(&record.slot, &wanted.spec.provider, None);
                    return Some(act(Rule::Candidate).at(place));
                }
                Turn::Waits => {}
            }
        }
        let ran = may_run(record) || has_ended_well(record) || record.hold.is_some();
        let again = match wanted.policy.kind {
            GroupKind::Service => has_ended_well(record),
            GroupKind::Job => ran && record.round < round(wanted, record.slot.index),
        };
        let stays =
            self.occupied(record).or_else(|| self.successor_blocker()).or_else(|| self.changing());
        match stays.filter(|_| again) {
            Some(rule) => unless_open(wait(rule, None)),
            None if again => go(DeleteReason::Rerun),
            None => {
                let mut policy = wanted.policy.as_ref().clone();
                if record.revision != wanted.revision {
                    policy.probes = record.policy.probes.clone();
                    policy.hooks = record.policy.hooks.clone();
                }
                (*record.policy != policy).then(|| act(Rule::Retune))
            }
        }
    }

    /// A retry delay, provider pause, hold or backoff delays a step. Few of them delay a deletion.
    pub(super) fn held_back(&self, record: &NodeRecord) -> Option<Answer> {
        if let Some(retry) = record.retry.as_ref().filter(|retry| self.now < retry.at) {
            let rule = Rule::Retry { tries: retry.tries, message: retry.message.clone() };
            return Some(wait(rule, Some(retry.at)));
        }
        let provider = self.state.providers().get(&record.spec.provider);
        let until = provider.and_then(|provider| provider.paused_until);
        if let Some(until) = until.filter(|until| self.now < *until) {
            return Some(wait(Rule::ProviderPaused, Some(until)));
        }
        if is_deleting(record) {
            return is_held(record).filter(|_| holds_cleanup(record));
        }
        let new = is_in(record, &[StageName::New]);
        is_held(record).or_else(|| if new { backs_off(record, self.now) } else { None })
    }

    /// Stops a node that should be stopped, and restarts one of an earlier round when its turn
    /// comes.
    fn power(&mut self, record: &NodeRecord, wanted: Option<&RunNodeGroupSpec>) -> Option<Answer> {
        let spec = wanted.filter(|_| !is_deleting(record))?;
        let behind = record.round < round(spec, record.slot.index);
        if behind && !has_workload(record) {
            return Some(act(Rule::Retune));
        }
        if is_off(spec, record.slot.index) {
            if let Some(first) = self.dependents().filter(|_| may_run(record)) {
                return Some(first);
            }
            let ends = stop(record).or_else(|| post_stop(record));
            let stopped = if has_ended_well(record) { Rule::Steady } else { Rule::Off };
            return Some(
                ends.filter(|_| stopped == Rule::Off).unwrap_or_else(|| wait(stopped, None)),
            );
        }
        let kept =
            self.frozen().or_else(|| self.occupied(record)).or_else(|| self.successor_blocker());
        if !behind || (record.revision != spec.revision && kept.is_none()) {
            return stop(record).filter(|_| pre_stop_has_run(record));
        }
        if let Some(closed) = self.closed_to(record) {
            return Some(closed);
        }
        let delays = |rule: &Rule| {
            let restarts =
                matches!(rule, Rule::Gate(all) if all.iter().any(|one| one.outdated == 0));
            !pre_stop_has_run(record) && (restarts || record.revision == spec.revision)
        };
        if let Some(changing) = self.changing().filter(delays) {
            return Some(wait(changing, None));
        }
        if serves(record) {
            if self.turns == 0 {
                let (ready, want) = (count(self.records(), serves), self.to_serve(spec));
                return Some(wait(Rule::Turn { ready, want }, None));
            }
            self.turns -= 1;
        }
        stop(record)
    }

    /// An idle, outdated node waits for its turn or for its candidate.
    fn in_turn(
        &self,
        answer: Answer,
        record: &NodeRecord,
        wanted: Option<&RunNodeGroupSpec>,
    ) -> Answer {
        let idle = matches!(answer.why.rung, Rule::Steady | Rule::Stabilising | Rule::Working);
        let other = wanted.is_some_and(|wanted| wanted.revision != record.revision);
        let Some(update) = self.update.as_ref().filter(|_| idle && other) else { return answer };
        let candidate = second(record).filter(|other| is_live(other));
        let rule = candidate.map_or_else(
            || update.waits(record.slot.index),
            |other| Rule::AwaitCandidate(other.attempt.ordinal),
        );
        wait(rule, answer.why.until)
    }
}

/// Whether the node is in its desired state. Such a node is steady even in a held group.
fn is_as_wanted(record: &NodeRecord, spec: &RunNodeGroupSpec) -> bool {
    let index = record.slot.index;
    let job = spec.policy.kind == GroupKind::Job;
    let current = serves(record) && is_in(record, &[StageName::Dormant]);
    let nothing_open = record.pending.is_none() && record.ambiguity.is_none();
    let alone = record.hold.is_none() && record.second.is_none();
    let same = record.revision == spec.revision && record.policy == spec.policy;
    let powered = !is_off(spec, index) && record.round >= round(spec, index);
    let well = gives_up(record).is_none() && (job || !has_ended_well(record));
    current && nothing_open && alone && same && powered && well
}
