//! When each provider was and will be listed.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use executor::plugin::Capabilities;
use reconciler_core::{
    id::{AttemptId, ProviderName},
    time::Timestamp,
};
use tokio::time::Instant;

/// How long the first decision waits for the first look at every provider; nothing absent is believed anyway.
pub(crate) const FIRST_ROUND_BOUND: Duration = Duration::from_secs(10);

/// When each provider was and will be listed.
pub(super) struct Listings {
    rounds: BTreeMap<ProviderName, Round>,
    first_until: Instant,
    /// The looks by id that the first round still waits for.
    first_looks: BTreeSet<AttemptId>,
}

struct Round {
    period: Duration,
    next_at: Instant,
    asked_at: Timestamp,
    under_way: bool,
    seen: bool,
}

impl Listings {
    /// Every provider is due for its first listing.
    pub(super) fn new(capabilities: &BTreeMap<ProviderName, Capabilities>) -> Self {
        let round = |c: &Capabilities| Round {
            period: c.listing_period,
            next_at: Instant::now(),
            asked_at: Timestamp::ZERO,
            under_way: false,
            seen: false,
        };
        Self {
            rounds: capabilities.iter().map(|(name, c)| (name.clone(), round(c))).collect(),
            first_until: Instant::now() + FIRST_ROUND_BOUND,
            first_looks: BTreeSet::new(),
        }
    }

    /// True once every provider was looked at, or enough time was given to it.
    pub(super) fn first_round_over(&self) -> bool {
        let seen = self.first_looks.is_empty() && self.rounds.values().all(|round| round.seen);
        seen || Instant::now() >= self.first_until
    }

    /// Makes a look at `attempt` part of the first round.
    pub(super) fn await_look(&mut self, attempt: AttemptId) {
        self.first_looks.insert(attempt);
    }

    /// Notes that a look at `attempt` came in.
    pub(super) fn looked(&mut self, attempt: AttemptId) {
        self.first_looks.remove(&attempt);
    }

    /// When the next listing is due.
    pub(super) fn next_at(&self) -> Option<Instant> {
        let waiting = self.rounds.values().filter(|round| !round.under_way);
        let next = waiting.map(|round| round.next_at).min();
        if self.first_round_over() {
            next
        } else {
            Some(next.map_or(self.first_until, |at| at.min(self.first_until)))
        }
    }

    /// Every provider.
    pub(super) fn providers(&self) -> Vec<ProviderName> {
        self.rounds.keys().cloned().collect()
    }

    /// The providers whose period is over.
    pub(super) fn due(&self) -> Vec<ProviderName> {
        let now = Instant::now();
        let due = self.rounds.iter().filter(|(_, round)| !round.under_way && round.next_at <= now);
        due.map(|(name, _)| name.clone()).collect()
    }

    /// Lets the next listing of a provider be due `within` so long at the latest.
    pub(super) fn hasten(&mut self, name: &ProviderName, within: Duration) {
        if let Some(round) = self.rounds.get_mut(name) {
            round.next_at = round.next_at.min(Instant::now() + within);
        }
    }

    /// Notes that a listing is asked for; false if there is no such provider.
    pub(super) fn begin(&mut self, name: &ProviderName, now: Timestamp) -> bool {
        let Some(round) = self.rounds.get_mut(name) else { return false };
        round.under_way = true;
        round.asked_at = now;
        round.next_at = Instant::now() + round.period;
        true
    }

    /// Notes that a listing came in, and says when it was asked for.
    pub(super) fn end(&mut self, name: &ProviderName) -> Option<Timestamp> {
        let round = self.rounds.get_mut(name)?;
        round.under_way = false;
        round.seen = true;
        Some(round.asked_at)
    }
}
