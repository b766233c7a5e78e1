//! Folds a provider's listing. Presence is accepted at once, absence needs proof, and too many
//! absences at once put the group on hold.

use crate::{
    effect::{Inspection, Listing},
    fold::{
        EventKind, Verdict,
        failure::circuit_breaker::{Signals, attempts_where},
    },
    hold::{Hold, HoldCode},
    id::{AttemptId, Fence, GroupId, LogicalNodeId, ProviderName, Uuid},
    observed::{ClusterState, NodeRecord, Remains},
    redact::Redacted,
    run_record::RunFact,
    time::{Millis, Timestamp},
};
use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    sync::Arc,
    vec::Vec,
};
use reconciler_node::fold::{failure::classify, node_update::NodeUpdate};

/// The context of one listing.
pub(crate) struct ListingContext {
    pub(crate) provider: ProviderName,
    pub(crate) asked_at: Timestamp,
    pub(crate) grace: Millis,
    pub(crate) fence: Fence,
}

/// The attempts of one group that a complete listing lacks.
#[derive(Default)]
struct Missing {
    attempts: Vec<(LogicalNodeId, AttemptId)>,
    known: u32,
    lost_max: u32,
    mass_max: u32,
}

impl ClusterState {
    pub(crate) fn fold_listing(
        &mut self,
        round: &ListingContext,
        listing: Listing,
        now: Timestamp,
    ) -> Verdict {
        let (mut owned, complete, trouble) = match listing {
            Listing::Unknown(why) => return self.record_incomplete(&round.provider, why, false),
            Listing::Partial(owned, why) => (owned, false, Some(why)),
            Listing::Complete(owned) => (owned, true, None),
        };
        self.follow_handovers(&round.provider, &mut owned);
        let seen: BTreeSet<Uuid> =
            owned.iter().filter(|o| self.shows_attempt(o)).map(|o| o.attempt).collect();
        self.find_left_behind(round, &owned, now);
        self.fold_machines(round, &owned, complete, now);
        let has_skipped = self.fold_present_leases(round, owned, complete, now);
        self.forget_failed_inspections(&seen);
        if !has_skipped {
            self.confirm_removal(round, complete, now);
        }
        if complete {
            self.fold_absent(round, &seen, now);
        }
        self.reset_breakers(now);
        if let Some(why) = trouble {
            return self.record_incomplete(&round.provider, why, true);
        }
        let provider = self.providers.entry(round.provider.clone()).or_default();
        provider.listed_at = Some(round.asked_at);
        provider.partial = false;
        if provider.trouble.take().is_some() {
            self.inspect_now(&round.provider, now);
        }
        Verdict::Applied
    }

    /// Ends the wait for a listing after a removal. Anything that it has found is an orphan by now.
    fn confirm_removal(&mut self, round: &ListingContext, complete: bool, now: Timestamp) {
        let Some(&removal) = self.run_record().removals.get(&round.provider) else { return };

        // The second case is a clock that went back.
        let is_later = round.asked_at >= removal.since || now < removal.since;
        if is_later && (complete || self.is_partial_listing_enough(&round.provider, removal)) {
            self.fold_run_record(RunFact::Removal(round.provider.clone(), None));
        }
    }

    /// Remembers whether the last inspection of an attempt has failed.
    pub(crate) fn note_inspection(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        inspection: &Inspection,
    ) {
        let key = (slot.clone(), attempt);
        if let Inspection::Unknown { why } = inspection {
            Arc::make_mut(&mut self.failed_inspections).insert(key, why.clone());
        } else if self.failed_inspections.contains_key(&key) {
            Arc::make_mut(&mut self.failed_inspections).remove(&key);
        }
    }

    /// Drops the failed inspections of attempts that are `listed`, or that have no record any more.
    pub(crate) fn forget_failed_inspections(&mut self, listed: &BTreeSet<Uuid>) {
        if self.failed_inspections.is_empty() {
            return;
        }

        let mut failed = BTreeMap::clone(&self.failed_inspections);
        failed.retain(|(slot, attempt), _| {
            let node = self.record(slot).and_then(|record| record.of_attempt(*attempt));
            node.is_some_and(NodeRecord::may_own) && !listed.contains(&attempt.uuid)
        });
        self.failed_inspections = Arc::new(failed);
    }

    /// Records a failed or partial listing. Nodes that it does not show are left unchanged.
    fn record_incomplete(&mut self, name: &ProviderName, why: Redacted, partial: bool) -> Verdict {
        let provider = self.providers.entry(name.clone()).or_default();
        let was_partial = core::mem::replace(&mut provider.partial, partial);
        if provider.trouble.as_ref() == Some(&why) {
            return if was_partial == partial { Verdict::Unchanged } else { Verdict::Applied };
        }
        provider.trouble = Some(why.clone());
        self.emit(name, EventKind::Blind(name.clone(), why));
        Verdict::Applied
    }

    fn fold_absent(&mut self, round: &ListingContext, seen: &BTreeSet<Uuid>, now: Timestamp) {
        let mut lacking: BTreeMap<GroupId, Missing> = BTreeMap::new();
        for (group, state) in self.groups() {
            let all = u32::try_from(state.len()).unwrap_or(u32::MAX);
            let attempts = state.records().flat_map(|record| record.attempts());
            for record in attempts.filter(|r| r.spec.provider == round.provider) {
                let missing = lacking.entry(group.clone()).or_default();
                missing.known = missing.known.saturating_add(1);
                missing.lost_max = record.policy.lost_max(missing.known);
                missing.mass_max = record.policy.mass_max(all);
                if is_missing(record, round, seen) {
                    missing.attempts.push((record.slot.clone(), record.attempt));
                }
            }
        }
        for (group, missing) in lacking {
            self.judge_absence(&group, &missing, round, now);
        }
    }

    fn judge_absence(
        &mut self,
        group: &GroupId,
        missing: &Missing,
        round: &ListingContext,
        now: Timestamp,
    ) {
        let lost = u32::try_from(missing.attempts.len()).unwrap_or(u32::MAX);
        let plausible = lost <= missing.lost_max;
        self.hold_implausible(group, (!plausible).then_some((lost, missing)), &round.provider, now);
        // A few losses per listing can still add up within the circuit breaker's window.
        let plausible = plausible && {
            let count = u32::try_from(self.overdue(missing, round)).unwrap_or(u32::MAX);
            let (known, limit) = (missing.known, missing.mass_max);
            let signals = Signals { count, known, limit };
            self.accept_signals(group, &signals, &round.provider, now)
        };
        for (slot, attempt) in &missing.attempts {
            let _judged = self.with(slot, *attempt, now, |f| {
                let Some(since) = f.record.missing_since else {
                    f.record.missing_since = Some(round.asked_at);
                    return Verdict::Applied;
                };
                if !plausible || round.asked_at.since(since) < round.grace {
                    return Verdict::Unchanged;
                }
                presume_lost(f, "it was missing from two complete listings");
                Verdict::Applied
            });
        }
    }

    /// The number of attempts that have been missing for the grace period.
    fn overdue(&self, missing: &Missing, round: &ListingContext) -> usize {
        let since = |(slot, attempt): &(LogicalNodeId, AttemptId)| {
            self.record(slot)?.of_attempt(*attempt)?.missing_since
        };
        let over = |at: Timestamp| round.asked_at.since(at) >= round.grace;
        missing.attempts.iter().filter_map(since).filter(|at| over(*at)).count()
    }

    /// Holds a group that lost implausibly many nodes at once, or releases it once the listing is
    /// plausible again.
    fn hold_implausible(
        &mut self,
        group: &GroupId,
        lack: Option<(u32, &Missing)>,
        provider: &ProviderName,
        now: Timestamp,
    ) {
        let held = self.group(group).and_then(|g| g.hold.clone());
        let is_implausible = held.as_ref().is_some_and(|h| h.code == HoldCode::Implausible);
        match lack {
            Some((lost, missing)) if held.is_none() => {
                let text = format!(
                    "{lost} of {} nodes are suddenly missing at provider {provider}, more than \
                     the {} that max_lost_per_pass allows; no node is created or destroyed",
                    missing.known, missing.lost_max,
                );
                let text = Redacted::new(&text);
                let event = EventKind::Held(HoldCode::Implausible, text.clone());
                self.emit(group, event);
                self.mark_hold(group);
                if let Some(state) = self.group_mut(group) {
                    state.hold = Some(Hold { code: HoldCode::Implausible, text, since: now });
                }
                self.mark_group(group, 0);
            }
            None if is_implausible => self.release_group(group),
            Some(_) | None => {}
        }
    }

    /// Releases that hold once inspections have resolved every suspect. Proven losses never count
    /// towards it.
    pub(crate) fn release_if_plausible(&mut self, group: &GroupId) {
        let Some(state) = self.group(group) else { return };
        let is_implausible = state.hold().is_some_and(|hold| hold.code == HoldCode::Implausible);
        if is_implausible && state.doubted() == 0 {
            self.release_group(group);
        }
    }

    /// Releases the hold of a group, if it has one.
    pub(crate) fn release_group(&mut self, group: &GroupId) {
        if let Some(hold) = self.group_mut(group).and_then(|state| state.hold.take()) {
            self.emit(group, EventKind::Released(hold.code));
            self.mark_hold(group);
            self.mark_group(group, 0);
            let now = self.latest;
            if let Some(rollout) = self.rollouts.get_mut(group) {
                if hold.code.is_of_update() {
                    rollout.failing = None;
                }
                rollout.restart_deadline(now);
                self.dirty_rollouts.insert(group.clone());
            }
        }
    }

    pub(crate) fn fold_released_group(&mut self, group: &GroupId, now: Timestamp) -> Verdict {
        if self.group(group).is_none_or(|g| g.hold.is_none()) {
            return Verdict::Unchanged;
        }
        self.release_group(group);
        self.confirm_suspects(group, now);
        let missing = |record: &NodeRecord| record.missing_since.is_some();
        for (slot, attempt) in
            self.group(group).map_or_else(Vec::new, |g| attempts_where(g, missing))
        {
            let _lost = self.with(&slot, attempt, now, |f| {
                presume_lost(f, "it was still missing when the group was released");
                Verdict::Applied
            });
        }
        Verdict::Applied
    }

    pub(crate) fn reaped(&mut self, group: &GroupId, now: Timestamp) {
        if let Some(state) = self.group_mut(group) {
            state.reaped_at = now;
        }
    }

    pub(crate) fn reaped_since(&self, group: &GroupId, asked_at: Timestamp) -> bool {
        self.group(group).is_some_and(|g| g.reaped_at >= asked_at)
    }

    /// The attempts that need an inspection by id: the last complete listing lacked their lease, or
    /// showed an exit that is unconfirmed.
    pub fn missing(&self) -> Vec<(LogicalNodeId, AttemptId)> {
        let doubted = |record: &NodeRecord| record.missing_since.or(record.suspect_since).is_some();
        self.groups().flat_map(|(_, group)| attempts_where(group, doubted)).collect()
    }
}

/// True if the listing should have shown the record's lease but did not.
fn is_missing(record: &NodeRecord, round: &ListingContext, seen: &BTreeSet<Uuid>) -> bool {
    // A completed job stays completed whatever happens to its lease.
    let owns =
        record.stage.lease().is_some() && record.deletion.is_none() && !record.is_completed();
    let owns = owns && record.outage.is_none();
    // A listing may miss a new lease for the grace period. A ready node is past that lag.
    let young = !record.stage.is_ready() && round.asked_at.since(record.since) < round.grace;
    let open = record.pending.is_some() || record.ambiguity.is_some();
    let moving = open || record.changed_at() >= round.asked_at;
    owns && !young && !moving && !seen.contains(&record.attempt.uuid)
}

fn presume_lost(f: &mut NodeUpdate<'_>, message: &str) {
    f.record.missing_since = None;
    let lost = classify::lost(f.now, message);
    classify::fail(f, lost, Remains::Nothing);
}
