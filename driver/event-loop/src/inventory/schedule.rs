//! Schedules the periodic listing of each provider.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use executor_plugin::{Capabilities, Provider};
use reconciler_core::{
    id::{AttemptId, ProviderName},
    time::Timestamp,
};
use tokio::time::Instant;

/// How long the first decision waits for every provider to be observed. Deciding without one is
/// safe, because a node is replaced only after it is confirmed gone.
pub const FIRST_ROUND_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a command without a driver waits for a remote service on which its plan neither creates
/// nor destroys. It decides only whether the plan shows those nodes, or says that they are unknown.
pub const UNNEEDED_WAIT: Duration = Duration::from_secs(2);

/// True for a provider such as a cloud. A provider with hosts is not one: only its listing finds out
/// which of them are reachable, and it leaves out the slow ones itself.
pub fn is_remote_service(provider: &dyn Provider) -> bool {
    !provider.is_cheap_to_inspect() && provider.sites().is_none()
}

pub(super) struct Listings {
    rounds: BTreeMap<ProviderName, Round>,
    first_until: Instant,
    /// The inspections that the first round still waits for.
    first_inspections: BTreeSet<AttemptId>,
}

struct Round {
    period: Duration,
    next_at: Instant,
    asked_at: Timestamp,
    /// The same on the monotonic clock.
    asked: Option<Instant>,
    in_flight: bool,
    /// The time from which the last listing that has arrived counts.
    answered: Option<Instant>,
    /// When the first round stops waiting for this provider.
    first_until: Instant,
}

impl Round {
    fn is_awaited(&self) -> bool {
        self.answered.is_none() && Instant::now() < self.first_until
    }
}

impl Listings {
    pub(super) fn new() -> Self {
        Self {
            rounds: BTreeMap::new(),
            first_until: Instant::now() + FIRST_ROUND_TIMEOUT,
            first_inspections: BTreeSet::new(),
        }
    }

    /// Makes a provider due for its first listing. The first round waits up to `patience` for it.
    pub(super) fn add(&mut self, name: ProviderName, can: &Capabilities, patience: Duration) {
        let round = Round {
            period: can.listing_period,
            next_at: Instant::now(),
            asked_at: Timestamp::ZERO,
            asked: None,
            in_flight: false,
            answered: None,
            first_until: Instant::now() + patience,
        };
        self.rounds.insert(name, round);
    }

    /// True once every provider has been observed, or the time for that is up.
    pub(super) fn first_round_over(&self) -> bool {
        let seen =
            self.first_inspections.is_empty() && !self.rounds.values().any(Round::is_awaited);
        seen || Instant::now() >= self.first_until
    }

    /// Makes the first round wait for an inspection of `attempt`.
    pub(super) fn await_inspection(&mut self, attempt: AttemptId) {
        self.first_inspections.insert(attempt);
    }

    /// Records that `attempt` was inspected.
    pub(super) fn note_inspected(&mut self, attempt: AttemptId) {
        self.first_inspections.remove(&attempt);
    }

    /// When the next listing is due.
    pub(super) fn next_at(&self) -> Option<Instant> {
        let waiting = self.rounds.values().filter(|round| !round.in_flight);
        let next = waiting.map(|round| round.next_at).min();
        if self.first_round_over() {
            return next;
        }

        let awaited = self.rounds.values().filter(|round| round.is_awaited());
        awaited.map(|round| round.first_until).chain(next).chain([self.first_until]).min()
    }

    pub(super) fn providers(&self) -> Vec<ProviderName> {
        self.rounds.keys().cloned().collect()
    }

    /// The providers whose listing period is over.
    pub(super) fn due(&self) -> Vec<ProviderName> {
        let now = Instant::now();
        let due = self.rounds.iter().filter(|(_, round)| !round.in_flight && round.next_at <= now);
        due.map(|(name, _)| name.clone()).collect()
    }

    /// Makes a provider due, unless a listing from `since` or later has arrived or is on its way.
    pub(super) fn require(&mut self, name: &ProviderName, since: Instant) {
        let Some(round) = self.rounds.get(name) else { return };
        let is_coming = round.in_flight && (round.answered.is_none() || round.asked >= Some(since));
        if !is_coming && !self.has_answered(name, since) {
            self.bring_forward(name, Duration::ZERO);
        }
    }

    /// True if a listing from `since` or later has arrived, or if the provider is not listed at all.
    pub(super) fn has_answered(&self, name: &ProviderName, since: Instant) -> bool {
        self.rounds.get(name).is_none_or(|round| round.answered >= Some(since))
    }

    /// When the last listing of a provider was requested, unless it has yet to arrive.
    pub(super) fn idle_since(&self, name: &ProviderName) -> Option<Timestamp> {
        self.rounds.get(name).filter(|round| !round.in_flight).map(|round| round.asked_at)
    }

    /// Brings the next listing of a provider forward to at most `within` from now.
    pub(super) fn bring_forward(&mut self, name: &ProviderName, within: Duration) {
        if let Some(round) = self.rounds.get_mut(name) {
            round.next_at = round.next_at.min(Instant::now() + within);
        }
    }

    /// Records that a listing was requested. Returns false if the provider is unknown.
    pub(super) fn begin(&mut self, name: &ProviderName, now: Timestamp) -> bool {
        let Some(round) = self.rounds.get_mut(name) else { return false };
        round.in_flight = true;
        (round.asked_at, round.asked) = (now, Some(Instant::now()));
        round.next_at = Instant::now() + round.period;
        true
    }

    /// Records that a listing has arrived, and returns the time of its request.
    pub(super) fn end(&mut self, name: &ProviderName) -> Option<Timestamp> {
        let round = self.rounds.get_mut(name)?;
        round.in_flight = false;

        // A command starts its driver, so the first listing is as fresh as a second one would be.
        round.answered = if round.answered.is_none() { Some(Instant::now()) } else { round.asked };
        Some(round.asked_at)
    }
}
