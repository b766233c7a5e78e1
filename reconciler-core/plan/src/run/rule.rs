//! The rules that decide about a whole run.

/// A rule that decides about a whole run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RunRule {
    /// Empties the groups that have reached their `ttl` or the run's `max_total`. Apply it before a
    /// pass.
    Expiry,
    /// Fails the jobs that have reached their `time_limit`. Apply it between folding the facts of a
    /// pass and deciding its slots.
    TimeLimit,
    /// Fails the new nodes that can be reached without their login. Apply it like [`Self::TimeLimit`].
    #[doc(hidden)]
    Exposure,
    /// Begins and ends the runs of scheduled jobs, and begins backups. Apply it after
    /// [`Self::TimeLimit`], and persist its decisions together with the records of that pass.
    Schedule,
    /// Has images checked against `[supply]` before an update or a restart stops a node. Apply it
    /// between folding the facts of a pass and deciding its slots.
    SupplyCheck,
    /// Commits the migrations that have finished. Apply it after a pass, and persist its decisions
    /// together with the records of that pass.
    Migration,
    /// Destroys the orphans that have outlasted `orphans.destroy_after`. Apply it after a listing.
    OrphanCleanup,
    /// Sets the counts of the groups with `autoscale`. Apply it after a reading of their load.
    #[doc(hidden)]
    Autoscale,
}

impl RunRule {
    /// Every rule, in the order in which a pass applies them.
    pub const ALL: &[Self] = &[
        Self::Expiry,
        Self::TimeLimit,
        Self::Exposure,
        Self::Schedule,
        Self::SupplyCheck,
        Self::Migration,
        Self::OrphanCleanup,
        Self::Autoscale,
    ];

    /// The stable name of the rule, as it appears among the facts of an explanation.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Expiry => "expiry",
            Self::TimeLimit => "time limit",
            Self::Exposure => "exposure",
            Self::Schedule => "schedule",
            Self::SupplyCheck => "supply check",
            Self::Migration => "migration",
            Self::OrphanCleanup => "orphan cleanup",
            Self::Autoscale => "autoscale",
        }
    }
}
