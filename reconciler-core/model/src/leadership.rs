//! Decides which of a run's drivers should lead.
//!
//! Each driver reports the [`Obstacle`]s that it has found on its machine. The leader hands over
//! only to a standby that can do all that it can, and more. That order has no cycles, so the lead
//! stops moving unless the obstacles change. If they keep changing, [`Tenure`] waits longer before
//! each further handover.

use alloc::{collections::BTreeSet, string::String};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    id::{GroupId, ProviderName, ResourceName},
    time::{Millis, Timestamp},
};

/// Each handover in a row multiplies the next leader's wait by this.
const BACKOFF: u64 = 4;
/// The longest wait. A leader that cannot work is replaced within this time.
pub const PATIENCE_MAX: Millis = Millis::from_secs(600);
/// A term of this length ends a row of handovers.
pub const CALM: Millis = Millis::from_secs(3_600);

/// A part of a leader's work that a driver cannot do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Obstacle {
    /// It cannot write its copy of the journal.
    Disk,
    /// It cannot read the journal or set up the providers.
    Startup,
    /// It gets no answer from a provider.
    Provider {
        /// The provider.
        provider: ProviderName,
    },
    /// It gets no answer from one host of a provider.
    Host {
        /// The provider.
        provider: ProviderName,
        /// The host's name.
        host: String,
    },
    /// The nodes of a provider are on another driver's machine.
    LocalNodes {
        /// The provider.
        provider: ProviderName,
    },
    /// It cannot read a secret that the nodes of a group need.
    Secret {
        /// The group.
        group: GroupId,
    },
    /// It lacks the code that new nodes of a group need.
    Code {
        /// The group.
        group: GroupId,
    },
    /// It cannot read the certificate files of a service.
    Certificate {
        /// The service.
        service: ResourceName,
    },
    /// It is older than the leader, and may ignore settings that it does not know.
    Version,
    /// An obstacle that a newer version has reported.
    #[serde(other)]
    Other,
}

/// All obstacles of one driver.
pub type Obstacles = BTreeSet<Obstacle>;

impl Obstacle {
    /// True if the driver can do nothing at all.
    pub const fn is_total(&self) -> bool {
        matches!(self, Self::Disk | Self::Startup)
    }

    /// True if something was not copied to the driver's machine.
    #[doc(hidden)]
    pub const fn is_missing_file(&self) -> bool {
        matches!(self, Self::Secret { .. } | Self::Code { .. } | Self::Certificate { .. })
    }

    /// True if this prevents all the work that `other` does.
    pub fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::Provider { provider } | Self::LocalNodes { provider },
                Self::Provider { provider: same }
                | Self::LocalNodes { provider: same }
                | Self::Host { provider: same, .. },
            ) => provider == same,
            _ => self.is_total() || self == other,
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disk => f.write_str("cannot write to its disk"),
            Self::Startup => f.write_str("cannot read the journal or set up the providers"),
            Self::Provider { provider } => write!(f, "cannot reach provider `{provider}`"),
            Self::Host { provider, host } => write!(f, "cannot reach host `{provider}/{host}`"),
            Self::LocalNodes { provider } => {
                write!(f, "cannot supervise the `{provider}` nodes of another machine")
            }
            Self::Secret { group } => write!(f, "cannot read a secret of group `{group}`"),
            Self::Code { group } => write!(f, "lacks the code of group `{group}`"),
            Self::Certificate { service } => {
                write!(f, "cannot read the certificate of service `{service}`")
            }
            Self::Version => f.write_str("is older than the leader"),
            Self::Other => f.write_str("has a problem that this version does not know"),
        }
    }
}

/// True if a driver with the obstacles `standby` can lead, and do all that one with `leader` can.
pub fn can_replace(standby: &Obstacles, leader: &Obstacles) -> bool {
    standby.iter().all(|own| !own.is_total() && leader.iter().any(|other| other.covers(own)))
}

/// True if a driver with the obstacles `standby` can replace one with `leader`, and do more.
pub fn is_better(standby: &Obstacles, leader: &Obstacles) -> bool {
    can_replace(standby, leader) && !can_replace(leader, standby)
}

/// The first of `candidates` that no other one is better than.
pub fn best<'a, T>(candidates: impl Iterator<Item = (T, &'a Obstacles)>) -> Option<T> {
    let better =
        candidates.reduce(|best, next| if is_better(next.1, best.1) { next } else { best });
    better.map(|(candidate, _)| candidate)
}

/// True if `version` comes before `other`. Both are numbers with dots, and a suffix is ignored.
pub fn is_older(version: &str, other: &str) -> bool {
    fn numbers(text: &str) -> impl Iterator<Item = u64> {
        text.split(['.', '-', '+']).take(3).map(|number| number.parse().unwrap_or(0))
    }
    numbers(version).lt(numbers(other))
}

/// The latest report of a standby.
#[derive(Clone, Copy, Debug)]
pub struct Standby<'a> {
    /// Its own obstacles.
    pub obstacles: &'a Obstacles,
    /// The leader's obstacles when the check began. A provider that has failed for everyone since
    /// then would still look reachable in this report.
    pub compared_with: &'a Obstacles,
}

/// The next step of a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It keeps the lead.
    Stay,
    /// It checks itself again, because it may have recovered.
    CheckAgain,
    /// It gives the lead away.
    HandOver {
        /// The index of the standby.
        to: usize,
        /// The number of handovers in a row, with this one.
        streak: u32,
    },
}

/// One term of a leader. All times are from that leader's own clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tenure {
    began: Timestamp,
    lease: Millis,
    /// The number of handovers in a row that led to this term.
    streak: u32,
    /// Since when some standby has been better.
    outdone: Option<Timestamp>,
}

impl Tenure {
    /// A term that begins `now`. `streak` is zero after an election.
    pub const fn new(lease: Millis, streak: u32, now: Timestamp) -> Self {
        Self { began: now, lease, streak, outdone: None }
    }

    /// Decides for a leader with the obstacles `own`, whose last check began at `checked`. Returns
    /// the state for the next call too.
    pub fn decide(
        self,
        (own, checked): (&Obstacles, Timestamp),
        standbys: &[Standby<'_>],
        now: Timestamp,
    ) -> (Self, Verdict) {
        let current = standbys.iter().enumerate().filter(|(_, it)| it.compared_with == own);
        let better = current.filter(|(_, it)| is_better(it.obstacles, own));
        let Some(to) = best(better.map(|(index, it)| (index, it.obstacles))) else {
            return (Self { outdone: None, ..self }, Verdict::Stay);
        };
        let since = self.outdone.unwrap_or(now);
        let streak = if now.since(self.began) < CALM { self.streak } else { 0 };
        // A leader that can do nothing has nothing to lose by a handover.
        let steps = if own.iter().any(Obstacle::is_total) { 0 } else { streak };
        let patience = self.lease.get().saturating_mul(BACKOFF.saturating_pow(steps));
        let due = since.after(Millis::new(patience).min(PATIENCE_MAX));
        let verdict = if now < due {
            Verdict::Stay
        } else if checked < due {
            Verdict::CheckAgain
        } else {
            Verdict::HandOver { to, streak: streak.saturating_add(1) }
        };
        (Self { outdone: Some(since), ..self }, verdict)
    }
}
