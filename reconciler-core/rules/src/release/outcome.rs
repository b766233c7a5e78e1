//! The result of a release.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{
        ClusterShape,
        settings::releases::{End, Release},
    },
    id::GroupId,
    observed::ClusterState,
};

/// From the least to the most remarkable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Deployed,
    /// Another release began before it was rolled out.
    Superseded,
    RolledBack,
    InProgress,
    Paused,
    Held,
    Failed,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Deployed => "deployed",
            Self::Superseded => "superseded",
            Self::RolledBack => "rolled back",
            Self::InProgress => "in progress",
            Self::Paused => "paused",
            Self::Held => "held",
            Self::Failed => "failed",
        })
    }
}

/// The most remarkable outcome among the groups of `release`.
pub fn outcome(release: &Release, observed: &ClusterState, live: &ClusterShape) -> Outcome {
    let all = release.groups.iter().map(|(name, step)| match step.end {
        Some(End::Replaced) => Outcome::Deployed,
        Some(End::Unfinished) => Outcome::Superseded,
        Some(End::Failed) => Outcome::Failed,
        Some(End::Undone) => Outcome::RolledBack,
        None => of_live(observed, live, name),
    });
    all.max().unwrap_or(Outcome::Deployed)
}

/// How far the declared revision of `group` has come.
pub(super) fn of_live(observed: &ClusterState, live: &ClusterShape, group: &GroupId) -> Outcome {
    // A deploy does not run a scheduled job.
    let Some(group) = live.group(group).filter(|_| live.schedule(group).is_none()) else {
        return Outcome::Deployed;
    };
    let (Some(state), revision) = (observed.group(&group.group), group.revision) else {
        return if group.count_on() == 0 { Outcome::Deployed } else { Outcome::InProgress };
    };
    let update = observed.rollout(&group.group);
    // A node that fails long after its release has served does not change that result.
    let has_served = state.records().any(|record| {
        record.revision == revision && (record.served || record.is_ready() || record.is_completed())
    });
    if update.is_none() && state.outdated(revision).0 == 0 && (has_served || group.count_on() == 0)
    {
        Outcome::Deployed
    } else if state.hold().is_some() || state.stuck(revision) > 0 {
        Outcome::Held
    } else if update.is_some_and(|update| update.paused) {
        Outcome::Paused
    } else {
        Outcome::InProgress
    }
}
