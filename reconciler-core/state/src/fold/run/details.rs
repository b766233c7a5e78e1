//! The data that decisions about a whole run carry.

use alloc::vec::Vec;

use crate::{
    desired::{ClusterShape, ExpiredGroup, Firings, Scheduled, ScheduledRun},
    id::GroupId,
    money::Money,
    time::Timestamp,
};

/// The limits that were reached at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Expiration {
    /// The next generation, in which the expired groups have a count of zero.
    pub target: ClusterShape,
    /// The groups that were not expired before.
    pub groups: Vec<(GroupId, ExpiredGroup)>,
    /// The spend, if it has just reached `max_total`.
    pub spent: Option<Money>,
}

impl Expiration {
    #[doc(hidden)]
    pub const fn new(
        target: ClusterShape,
        groups: Vec<(GroupId, ExpiredGroup)>,
        spent: Option<Money>,
    ) -> Self {
        Self { target, groups, spent }
    }
}

/// The new state of one schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScheduleChange {
    /// The job or the volume.
    pub of: Scheduled,
    /// Its firings from now on. `None` if it has no schedule any more.
    pub firings: Option<Firings>,
    /// The run that has ended.
    pub ended: Option<ScheduledRun>,
    /// The run that begins.
    pub started: Option<ScheduledRun>,
    /// The time of a firing that is skipped, because the previous run is still open.
    pub skipped: Option<Timestamp>,
}

impl ScheduleChange {
    #[doc(hidden)]
    pub const fn new(of: Scheduled) -> Self {
        Self { of, firings: None, ended: None, started: None, skipped: None }
    }
}

/// The reason that an orphan is not destroyed automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Spared {
    /// A guardrail limits the destruction of its group's nodes.
    #[error("a guardrail protects its group")]
    Guardrail,
    /// Its group is held.
    #[error("its group is held")]
    Held,
    /// Its attempt UUID does not derive from this run and its slot.
    #[error("its attempt id does not derive from this run")]
    Foreign,
    /// An operator could not destroy it either.
    #[error(transparent)]
    Unclaimable(Obstacle),
}

/// The reason that an orphan cannot be destroyed or adopted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Obstacle {
    /// Only labels tie it to the run.
    #[error("it only has a copy of this run's labels, so it may be someone else's")]
    Unproven,
    /// Its fence is above that of the journal.
    #[error("a driver with a newer journal created it")]
    NewerFence,
    /// A provider could not tell it from another lease.
    #[error("another lease has the same attempt id, so the provider cannot tell them apart")]
    Duplicate,
    /// Its slot has no room for another attempt.
    #[error("its slot is busy with two other attempts")]
    Busy,
    /// Its slot is not desired.
    #[error("its slot is not declared")]
    Undeclared,
    /// Its slot has a node.
    #[error("its slot already has a node")]
    Taken,
    /// Its group does not use its provider.
    #[error("its group runs on another provider")]
    OtherProvider,
    /// It was created from another spec.
    #[error("it runs another revision than its group declares")]
    OtherRevision,
}
