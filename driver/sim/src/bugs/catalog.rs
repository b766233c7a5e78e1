//! Seeded bugs: realistic defects, each injected by wrapping the journal or a provider.
//!
//! They test the simulator itself. It must find every one, or a clean run would mean nothing.

use serde::{Deserialize, Serialize};

/// A seeded bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Bug {
    /// The journal acknowledges intents before they are durable.
    EffectBeforeIntent,
    /// The journal acknowledges an operator's change before it is durable.
    PromiseBeforeSync,
    /// The journal commits records separately from their steps.
    TornCommit,
    /// The journal accepts writes from a driver that has lost the run.
    UnfencedWrites,
    /// The dispatcher reads the fence once and caches it.
    StaleFence,
    /// A new driver repeats steps that have already completed.
    StepReplayed,
    /// A new driver loses the backoff deadlines.
    BackoffForgotten,
    /// A new driver loses the effects in flight.
    PendingForgotten,
    /// A new driver loses the lease of a failed attempt.
    LeaseForgotten,
    /// A new driver loses the holds.
    HoldForgotten,
    /// A new driver loses the pending deletions.
    DeletionForgotten,
    /// A new driver loses the updates in progress.
    RolloutForgotten,
    /// A new driver loses the dependencies between groups.
    GatesForgotten,
    /// A provider reports a resource as absent because the last listing missed it.
    ListingIsProof,
    /// A provider reports a resource as absent when the inspection failed.
    BlindIsAbsent,
    /// A provider reports a definite failure when the response was lost.
    DoubtIsRefusal,
    /// A provider reports a resource as gone as soon as its destruction is requested.
    DestroyBelieved,
    /// A provider leaves foreign resources out of its listings.
    OrphansHidden,
    /// A provider reports exits of workloads that are still running.
    ExitInvented,
}

impl Bug {
    /// All seeded bugs.
    pub const ALL: [Self; 19] = [
        Self::EffectBeforeIntent,
        Self::PromiseBeforeSync,
        Self::TornCommit,
        Self::UnfencedWrites,
        Self::StaleFence,
        Self::StepReplayed,
        Self::BackoffForgotten,
        Self::PendingForgotten,
        Self::LeaseForgotten,
        Self::HoldForgotten,
        Self::DeletionForgotten,
        Self::RolloutForgotten,
        Self::GatesForgotten,
        Self::ListingIsProof,
        Self::BlindIsAbsent,
        Self::DoubtIsRefusal,
        Self::DestroyBelieved,
        Self::OrphansHidden,
        Self::ExitInvented,
    ];
}
