//! Finds what a run cannot do without a driver.

use core::fmt;

use super::saves::may_charge;
use crate::{
    desired::{ClusterShape, Scheduled},
    id::GroupId,
    observed::Prices,
};

/// The reason that a run needs a driver also after it has converged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NeedsDriver {
    /// The machines of this group cost money until they are destroyed.
    Rental(GroupId),
    /// This group has a `ttl`.
    Ttl(GroupId),
    /// This job or backup is due at certain times.
    Schedule(Scheduled),
}

impl fmt::Display for NeedsDriver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rental(group) => write!(f, "end the rentals of {group}"),
            Self::Ttl(group) => write!(f, "enforce the `ttl` of {group}"),
            Self::Schedule(subject) => write!(f, "fire the schedule of {subject}"),
        }
    }
}

/// The first reason why `shape` must not be left without a driver.
pub fn needs_driver(shape: &ClusterShape, prices: &Prices) -> Option<NeedsDriver> {
    for group in shape.groups().filter(|group| group.count > 0) {
        if may_charge(shape, group, prices) {
            return Some(NeedsDriver::Rental(group.group.clone()));
        }
        if shape.budget().ttl.contains_key(&group.group) {
            return Some(NeedsDriver::Ttl(group.group.clone()));
        }
    }

    let fires = |subject: &Scheduled| {
        let Scheduled::Job(job) = subject else { return true };
        // A `manual` job is started by a command, which brings a driver of its own.
        shape.schedule(job).is_some_and(|schedule| schedule.cron.is_some())
    };
    shape.scheduled().find(fires).map(NeedsDriver::Schedule)
}
