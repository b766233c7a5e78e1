//! The update policy: how a group's nodes are replaced when its revision changes.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{canonical::Canon, limits, time::Millis};

/// The order in which old nodes are removed and new ones created.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum UpdateMode {
    /// Removes every old node first. This causes downtime, but never runs two revisions at once.
    Recreate,
    /// Replaces a few nodes at a time, within `max_surge` and `max_unavailable`.
    #[default]
    Rolling,
}

/// A number of nodes, or a percentage of the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Amount {
    /// An absolute number.
    Nodes(u32),
    /// A percentage of the group's count.
    Percent(u32),
}

/// A share from 0% to 100%. It is stored in hundredths of a percent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Percent(u32);

impl Percent {
    /// For example, 50 is 0.5%.
    pub const fn from_hundredths(hundredths: u32) -> Self {
        Self(hundredths)
    }

    /// The share as a number from 0 to 1.
    pub fn fraction(self) -> f64 {
        f64::from(self.0) / 10_000.0
    }
}

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", f64::from(self.0) / 100.0)
    }
}

/// The response to a failed update.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum OnFailure {
    /// Roll back to the previous revision.
    #[default]
    Rollback,
    /// Hold the group as it is until an operator decides.
    Hold,
}

/// How a group's nodes are replaced when its revision changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UpdatePolicy {
    /// The order of replacement.
    pub mode: UpdateMode,
    /// How many nodes may exist beyond the count. A percentage is rounded up.
    pub max_surge: Amount,
    /// How many nodes may be unavailable. A percentage is rounded down.
    pub max_unavailable: Amount,
    /// How long an update may go without one more node of the new revision being ready.
    pub progress_deadline: Millis,
    /// How long a new node must be ready before the next old one is replaced.
    pub observation: Millis,
    /// The response to a failed update.
    pub on_failure: OnFailure,
}

impl Default for UpdatePolicy {
    /// One node at a time and no surge, because two attempts of a slot may conflict over a port or
    /// a directory.
    fn default() -> Self {
        Self {
            mode: UpdateMode::Rolling,
            max_surge: Amount::Nodes(0),
            max_unavailable: Amount::Nodes(1),
            progress_deadline: limits::PROGRESS_DEADLINE,
            observation: Millis::ZERO,
            on_failure: OnFailure::Rollback,
        }
    }
}

impl Amount {
    /// Whether the amount is zero for any group size.
    pub const fn is_zero(self) -> bool {
        matches!(self, Self::Nodes(0) | Self::Percent(0))
    }

    fn of(self, count: u32, round_up: bool) -> u32 {
        let percent = match self {
            Self::Nodes(nodes) => return nodes,
            Self::Percent(percent) => percent,
        };
        let share = u64::from(count).saturating_mul(percent.into());
        let share = if round_up { share.saturating_add(99) / 100 } else { share / 100 };
        u32::try_from(share).unwrap_or(u32::MAX)
    }

    fn canon(self) -> Canon {
        match self {
            Self::Nodes(nodes) => Canon::object([("nodes", Canon::num(nodes.into()))]),
            Self::Percent(percent) => Canon::object([("percent", Canon::num(percent.into()))]),
        }
    }
}

impl UpdatePolicy {
    /// How many nodes may exist beyond `count`. Always zero in recreate mode.
    pub fn surge(&self, count: u32) -> u32 {
        match self.mode {
            UpdateMode::Recreate => 0,
            UpdateMode::Rolling => self.max_surge.of(count, true).min(count),
        }
    }

    /// How many of `count` nodes may be unavailable.
    ///
    /// If both limits come to zero, one node may be, because the update could not progress
    /// otherwise.
    pub fn unavailable(&self, count: u32) -> u32 {
        match self.mode {
            UpdateMode::Recreate => count,
            UpdateMode::Rolling => {
                let least = u32::from(self.surge(count) == 0);
                self.max_unavailable.of(count, false).max(least).min(count)
            }
        }
    }

    /// The policy as a canonical value.
    pub(super) fn canon(&self) -> Canon {
        let mode = match self.mode {
            UpdateMode::Recreate => "recreate",
            UpdateMode::Rolling => "rolling",
        };
        let on_failure = match self.on_failure {
            OnFailure::Rollback => "rollback",
            OnFailure::Hold => "hold",
        };
        Canon::object([
            ("mode", Canon::text(mode)),
            ("max-surge", self.max_surge.canon()),
            ("max-unavailable", self.max_unavailable.canon()),
            ("progress-deadline-ms", Canon::num(self.progress_deadline.get())),
            ("observation-ms", Canon::num(self.observation.get())),
            ("on-failure", Canon::text(on_failure)),
        ])
    }
}
