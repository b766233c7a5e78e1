//! Tallies of the answers of a service's nodes.
#![allow(missing_docs, reason = "internal")]

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::pages::Figures;
pub use crate::run_record::Update;
use crate::time::Timestamp;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Any deliberate answer, also a refusal.
    Served,
    /// A status from 500 up, or a broken connection.
    Failed,
    /// 400 or 404.
    Missing,
    /// The gateway has stopped waiting.
    TimedOut,
    /// The visitor has stopped waiting.
    Abandoned,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    pub requests: u32,
    pub errors: u32,
}

/// The answers of the nodes of an update's target, and those of the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    pub new: Tally,
    pub old: Tally,
}

/// Requests that had the same chance to reach a new node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// That chance, in percent.
    chance: usize,
    /// True if new nodes had failed the page before, so that other pages do not dilute it.
    is_doubted: bool,
    /// The errors are the requests that failed.
    pub failed: Period,
    /// The errors are the requests that were not served for any reason, or not yet.
    pub unserved: Period,
}

/// The requests of an update whose node the gateway has drawn at random, while old and new ones served.
///
/// A visitor chooses the request and its time, but not the node. So a request that fails in every release
/// hits both sides alike. Each is counted when it is drawn, because a visitor who has seen which release
/// answers must not be able to take it back.
#[derive(Clone, Debug, Default)]
pub struct Draws {
    update: Option<Update>,
    samples: Vec<Sample>,
}

/// A request among the [`Draws`] that has no outcome yet.
#[derive(Clone, Copy, Debug)]
pub struct Ticket {
    update: Option<Update>,
    sample: usize,
    is_new: bool,
}

/// The answers of all services of a group at one gateway.
#[derive(Clone, Debug)]
pub struct Reading {
    /// Every answer before this time is counted.
    pub asked_at: Timestamp,
    pub update: Update,
    pub services: Vec<Figures>,
}

impl Reading {
    /// The time before which no request began whose outcome is still in doubt.
    pub fn settled_until(&self) -> Timestamp {
        let open_for = self.services.iter().map(|figures| figures.open_for.get()).max();
        Timestamp::from_millis(self.asked_at.as_millis().saturating_sub(open_for.unwrap_or(0)))
    }
}

impl Tally {
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self {
            requests: self.requests.saturating_add(other.requests),
            errors: self.errors.saturating_add(other.errors),
        }
    }

    pub const fn served(self) -> u32 {
        self.requests.saturating_sub(self.errors)
    }

    pub(super) fn count(&mut self, is_error: bool) {
        *self = self.and(Self { requests: 1, errors: is_error.into() });
    }
}

impl Period {
    const fn side(&mut self, is_new: bool) -> &mut Tally {
        if is_new { &mut self.new } else { &mut self.old }
    }
}

impl Draws {
    /// Starts again if `update` is another one.
    pub fn follow(&mut self, update: Option<Update>) {
        if self.update != update {
            *self = Self { update, samples: Vec::new() };
        }
    }

    pub fn samples(&self) -> &[Sample] {
        &self.samples
    }

    /// Counts a request that had a `chance` in percent to reach a new node.
    pub fn add(&mut self, chance: usize, is_doubted: bool, is_new: bool) -> Option<Ticket> {
        let is_alike = |known: &Sample| known.chance == chance && known.is_doubted == is_doubted;
        if !self.samples.iter().any(is_alike) {
            self.samples.push(Sample { chance, is_doubted, ..Sample::default() });
        }

        let (at, sample) =
            self.samples.iter_mut().enumerate().find(|(_, known)| is_alike(known))?;
        sample.failed.side(is_new).count(false);
        sample.unserved.side(is_new).count(true);
        Some(Ticket { update: self.update, sample: at, is_new })
    }

    pub fn settle(&mut self, ticket: Ticket, outcome: Outcome) {
        if ticket.update != self.update {
            return;
        }
        let Some(sample) = self.samples.get_mut(ticket.sample) else { return };

        if outcome == Outcome::Served {
            let unserved = sample.unserved.side(ticket.is_new);
            unserved.errors = unserved.errors.saturating_sub(1);
        } else if outcome == Outcome::Failed {
            let failed = sample.failed.side(ticket.is_new);
            failed.errors = failed.errors.saturating_add(1);
        }
    }
}
