//! Schedules the periodic listing of each provider.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use executor_plugin::Capabilities;
use reconciler_core::{
    id::{AttemptId, ProviderName},
    time::Timestamp,
    tree::CollectTree as _,
};
use tokio::time::Instant;

/// How long the first decision waits for every provider to be observed. Deciding without one is
/// safe, because a node is replaced only after it is confirmed gone.
pub(crate) const FIRST_ROUND_TIMEOUT: Duration = Duration::from_secs(10);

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
    seen: bool,
}

impl Listings {
    pub(super) fn new() -> Self {
        Self {
            rounds: BTreeMap::new(),
            first_until: Instant::now() + FIRST_ROUND_TIMEOUT,
            first_inspections: BTreeSet::new(),
        }
    }

    /// Makes a provider due for its first listing. The first round waits for it if `is_awaited`.
    pub(super) fn add(&mut self, name: ProviderName, can: &Capabilities, is_awaited: bool) {
        let round = Round {
            period: can.listing_period,
            next_at: Instant::now(),
            asked_at: Timestamp::ZERO,
            asked: None,
            in_flight: false,
            seen: !is_awaited,
        };
        self.rounds.insert(name, round);
    }

    /// True once every provider has been observed, or the time for that is up.
    pub(super) fn first_round_over(&self) -> bool {
        let seen =
            self.first_inspections.is_empty() && self.rounds.values().all(|round| round.seen);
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
            next
        } else {
            Some(next.map_or(self.first_until, |at| at.min(self.first_until)))
        }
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

    /// The providers whose last listing was requested at least `age` ago.
    pub(super) fn not_asked_within(&self, age: Duration) -> BTreeSet<ProviderName> {
        let is_old = |round: &Round| round.asked.is_none_or(|at| at.elapsed() >= age);
        self.rounds.iter().filter(|(_, it)| is_old(it)).map(|(name, _)| name.clone()).collect_tree()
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
        round.seen = true;
        Some(round.asked_at)
    }
}
