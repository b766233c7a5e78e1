//! Observing: listings, looks by id and watches are asked for, and what comes back turns into facts.

use std::{
    collections::{BTreeSet, btree_map::Entry},
    time::Duration,
};

use executor::dispatch::Report;
use reconciler_core::{
    effect::{Listing, OwnedLease},
    fold::Fact,
    id::{AttemptId, LogicalNodeId, ProviderName},
    limits,
    observed::{ClusterState, NodeRecord, Shared},
    time::{Millis, Timestamp},
};

use crate::{
    controller::state::{Mode, millis},
    runtime::event_loop::EventLoop,
};

/// How often a provider that holds orphans is listed at least: who removed one by hand waits for what follows.
const ORPHAN_PERIOD: Duration = Duration::from_secs(5);

impl EventLoop {
    /// Tells the providers that `slot` is gone, or which attempt serves it.
    pub(crate) fn notify_provider(&self, slot: &LogicalNodeId) {
        let fence = self.state.fence;
        match self.state.cluster.record(slot) {
            None => self.dispatcher.forget(slot, fence),
            // A slot that has had only one attempt has had no surge.
            Some(one) if one.is_ready() && one.next_ordinal().get() > 2 => {
                self.dispatcher.serves(slot, one.attempt, &one.spec.provider, fence);
            }
            Some(_) => {}
        }
    }

    /// Asks every provider at once.
    pub(crate) fn list_all(&mut self) {
        for name in self.listings.providers() {
            self.list(&name);
        }
    }

    /// Asks the providers whose period is over.
    pub(crate) fn list_due(&mut self) {
        for name in self.listings.due() {
            self.list(&name);
        }
    }

    /// Has those that hold orphans listed now, and says which: nothing else tells that a person removed one.
    pub(crate) fn list_for_orphans(&mut self) -> BTreeSet<ProviderName> {
        let holders = self.holders_of_orphans();
        for name in &holders {
            self.listings.hasten(name, Duration::ZERO);
        }
        self.list_due();
        holders
    }

    /// Has those that hold orphans listed again soon.
    pub(crate) fn watch_orphans(&mut self) {
        for name in self.holders_of_orphans() {
            self.listings.hasten(&name, ORPHAN_PERIOD);
        }
    }

    /// The providers that hold orphans, but for those that do not answer or asked for a pause.
    fn holders_of_orphans(&self) -> BTreeSet<ProviderName> {
        let cluster = &self.state.cluster;
        let answers = |name: &&ProviderName| {
            let known = cluster.providers().get(*name);
            known.is_some_and(|one| {
                !one.is_blind() && one.paused_until.is_none_or(|until| until <= self.now())
            })
        };
        let orphans = cluster.groups().flat_map(|(_, group)| group.orphans());
        orphans.map(|(name, _)| name).filter(answers).cloned().collect()
    }

    /// Asks one provider for everything that it holds.
    fn list(&mut self, name: &ProviderName) {
        let now = self.now();
        if self.listings.begin(name, now) {
            self.state.backends.sync(name, &self.state.cluster);
            self.dispatcher.observe_listing(name);
        }
    }

    /// Looks at one attempt of a slot by its id, unless that is under way.
    pub(crate) fn look(&mut self, slot: &LogicalNodeId, attempt: AttemptId) {
        let record = self.state.cluster.record(slot).and_then(|record| record.of_attempt(attempt));
        let Some(record) = record else { return };
        if let Entry::Vacant(asked) = self.looking.entry((slot.clone(), attempt)) {
            asked.insert(record.idle_before());
            let provider = record.spec.provider.clone();
            let lease = record.stage.lease().cloned();
            self.dispatcher.inspect(slot.clone(), attempt, &provider, lease);
        }
    }

    /// Watches the workloads of a slot's attempts, of those that have one, and has them asked by their probes.
    pub(crate) fn watch(&mut self, slot: &LogicalNodeId, now: Timestamp) {
        if self.state.mode == Mode::ObserveOnly {
            return;
        }
        let record = self.state.cluster.record(slot);
        self.prober.note(slot, record.map(AsRef::as_ref), now);
        self.note_joining(slot, now);
        let Some(record) = self.state.cluster.record(slot) else { return };
        for record in record.attempts() {
            if let (Some(lease), Some(workload)) = (record.stage.lease(), record.stage.workload()) {
                let (attempt, provider) = (record.attempt, &record.spec.provider);
                self.dispatcher.watch(slot, attempt, provider, lease, workload);
            }
        }
    }

    /// Watches every workload: a driver that begins to drive knows none of them.
    pub(crate) fn watch_all(&mut self) {
        let records: Vec<Shared<NodeRecord>> =
            self.state.cluster.groups().flat_map(|(_, g)| g.records().cloned()).collect();
        for record in records {
            self.miss_agents(&record);
            self.watch(&record.slot, self.now());
        }
    }

    /// Turns a report into a fact.
    pub(crate) fn take_report(&mut self, report: Report) {
        let (trigger, fact) = match report {
            Report::Effect(report) => {
                self.state.notices.extend(self.dispatcher.take_notices());
                ("effect", Fact::Reported(report))
            }
            Report::Session { slot, attempt, session, observation } => {
                if let Some(line) = &observation.line {
                    tracing::info!(%slot, stage = ?observation.stage, "{line}");
                }
                let (seq, stage) = (observation.seq, observation.stage);
                return self.facts.push_patiently(Fact::Session {
                    slot,
                    attempt,
                    session,
                    seq,
                    stage,
                });
            }
            Report::Listed { provider, listing, visibility } => {
                return self.take_listing(provider, listing, millis(visibility));
            }
            Report::Looked { provider: _, slot, attempt, look } => {
                let looked = (slot, attempt);
                let idle = self.looking.remove(&looked).flatten();
                self.listings.looked(attempt);
                self.looked_for_release(&looked);
                self.check_inspected(&looked.0, attempt, &look);
                let slot = looked.0;
                let visibility = self.state.visibility(&slot, attempt);
                ("look", Fact::Looked { slot, attempt, look, visibility, idle })
            }
            Report::Probed { slot, attempt, session, kind, probe, answer } => {
                let asked = (session, kind, probe);
                let Some(fact) = self.take_answer((slot, attempt), asked, answer) else { return };
                ("probe", fact)
            }
            Report::Said { slot, attempt, session, tail } => {
                return self.facts.push(Fact::Said { slot, attempt, session, tail });
            }
            Report::Exited { slot, attempt, workload, exit } => {
                let (status, tail) = (exit.status, exit.tail);
                ("exit", Fact::Exited { slot, attempt, workload, status, tail })
            }
        };
        self.trigger = trigger;
        self.facts.push(fact);
    }

    fn take_listing(&mut self, provider: ProviderName, listing: Listing, visibility: Millis) {
        if !self.listings.first_round_over() {
            for (slot, attempt) in self.state.cluster.unvouched(&provider, &listing) {
                self.listings.await_look(attempt);
                self.look(&slot, attempt);
            }
        }
        let Some(asked_at) = self.listings.end(&provider) else { return };
        self.look_for_unsaid(&provider, &listing);
        for pending in &mut self.answers.plans {
            pending.listings.remove(&provider);
        }
        let grace = limits::ABSENCE_GRACE.max(visibility);
        let fence = self.state.fence;
        self.news.listed = true;
        self.news.file |= self.state.backends.reload_is_due();
        self.news.file |= self.follow.as_mut().is_some_and(|file| std::mem::take(&mut file.lacks));
        self.trigger = "listing";
        self.facts.push(Fact::Listed { provider, listing, asked_at, grace, fence });
    }

    /// Inspects the workloads whose state `listing` leaves open.
    ///
    /// A partial listing proves no absence, so each node that it lacks is inspected too. Otherwise one malformed entry
    /// would turn off loss detection for the whole provider.
    fn look_for_unsaid(&mut self, provider: &ProviderName, listing: &Listing) {
        let mut open = unsaid(&self.state.cluster, listing);
        if let Listing::Partial(owned, _) = listing {
            let shown = owned.iter().filter(|lease| !lease.site.unproven);
            let shown: BTreeSet<_> = shown.map(|lease| lease.attempt).collect();
            let unvouched = self.state.cluster.unvouched(provider, listing).into_iter();
            open.extend(unvouched.filter(|(_, attempt)| !shown.contains(&attempt.uuid)));
        }
        for (slot, attempt) in open {
            self.look(&slot, attempt);
        }
    }

    /// Looks by id at everything that the last listings lacked (C1).
    pub(crate) fn look_for_missing(&mut self) {
        for (slot, attempt) in self.state.cluster.missing() {
            self.look(&slot, attempt);
        }
    }
}

/// The attempts with a workload that `listing` shows without saying how it fares, or of which their record may not know.
pub(crate) fn unsaid(cluster: &ClusterState, listing: &Listing) -> Vec<(LogicalNodeId, AttemptId)> {
    let (Listing::Complete(owned) | Listing::Partial(owned, _)) = listing else {
        return Vec::new();
    };
    let attempt = |lease: &OwnedLease| {
        let attempts = cluster.record(&lease.slot)?.attempts();
        let asks =
            |one: &&NodeRecord| one.attempt.uuid == lease.attempt && one.asks_look(&lease.workload);
        Some((lease.slot.clone(), attempts.into_iter().find(asks)?.attempt))
    };
    owned.iter().filter_map(attempt).collect()
}
