//! A controller's lease on an operation. It is exclusive until it expires, and each write renews
//! it.

use alloc::{format, string::String, sync::Arc};
use core::{fmt, str::FromStr};

use serde::{Deserialize, Serialize, de, ser};

use crate::{
    id::{Fence, IdError, fails, text_serde},
    limits,
    time::{Millis, Timestamp},
};

/// The holder of a lease: a process, written `PID@HOST`, or a person who took an operation over.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ControllerId(Arc<str>);

impl ControllerId {
    /// The id of process `pid` on `host`. Invalid characters are replaced with hyphens.
    pub fn of_process(pid: u32, host: &str) -> Self {
        let clean = |c: char| if is_legal(c) { c } else { '-' };
        let host = host.chars().take(limits::NAME_LEN_MAX).map(clean);
        let name: String = format!("{pid}@").chars().chain(host).collect();
        Self(name.into())
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

fn is_legal(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-' | '@' | ':')
}

impl FromStr for ControllerId {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Self, IdError> {
        let fails = |rule| fails("controller", text, rule);
        if text.is_empty() || text.len() > limits::CONTROLLER_LEN_MAX {
            return Err(fails("it must have 1 to 80 characters"));
        }
        if text.chars().all(is_legal) {
            Ok(Self(text.into()))
        } else {
            Err(fails("only letters, digits and . _ - @ : are allowed"))
        }
    }
}

impl fmt::Display for ControllerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text_serde!(ControllerId);

/// The duration of a lease, from 1 to 900 seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LeaseLength(Millis);

impl LeaseLength {
    /// A duration of `secs` seconds, or `None` if that is out of range.
    pub const fn from_secs(secs: u64) -> Option<Self> {
        let length = Millis::from_secs(secs);
        if secs == 0 || length.get() > limits::LEASE_LENGTH_MAX.get() {
            return None;
        }
        Some(Self(length))
    }

    /// The duration.
    pub const fn get(self) -> Millis {
        self.0
    }
}

impl Default for LeaseLength {
    fn default() -> Self {
        Self(limits::LEASE_LENGTH_MAX)
    }
}

/// Whether the process that holds a lease is known to have exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HolderLife {
    /// It has exited: its lock file was free on the machine where it ran.
    Gone,
    /// It ran on another machine, or may still be running.
    Unknown,
}

/// Another controller holds the lease, and it has not expired.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{owner} holds it in term {fence} for another {left} ms", left = .left.get())]
pub struct LeaseConflict {
    /// The holder.
    pub owner: ControllerId,
    /// The holder's fence.
    pub fence: Fence,
    /// When the lease expires.
    pub until: Timestamp,
    /// The time remaining.
    pub left: Millis,
}

/// A controller's lease on one operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationLease {
    /// The holder.
    pub owner: ControllerId,
    /// The fence under which the lease was taken.
    pub fence: Fence,
    /// When the lease expires.
    pub until: Timestamp,
    /// The duration that each renewal grants.
    pub length: LeaseLength,
    /// How often the operation has been taken over from another controller.
    pub handoffs: u32,
}

impl OperationLease {
    /// Creates the first lease on an operation.
    pub fn begun(owner: ControllerId, fence: Fence, length: LeaseLength, now: Timestamp) -> Self {
        Self { owner, fence, until: now.after(length.get()), length, handoffs: 0 }
    }

    /// The expiry as seen from `now`. A clock that went back cannot extend it beyond the maximum
    /// duration.
    pub fn ends(&self, now: Timestamp) -> Timestamp {
        self.until.min(now.after(limits::LEASE_LENGTH_MAX))
    }

    /// Whether the lease has expired. Its last millisecond still belongs to the owner.
    pub fn is_over(&self, now: Timestamp) -> bool {
        now > self.ends(now)
    }

    /// The lease renewed by a write of its owner, or `None` if it needs no renewal yet.
    ///
    /// A tenth of the duration must pass first, so that the row is not rewritten with every commit.
    pub fn renewed(&self, now: Timestamp) -> Option<Self> {
        let fresh = now.after(self.length.get());
        let tenth = self.length.get().get().checked_div(10).unwrap_or_default();
        let is_new = self.until <= fresh && fresh.since(self.until).get() < tenth;
        (!is_new).then(|| Self { until: fresh, ..self.clone() })
    }

    /// The lease as released by its owner: already expired at `now`.
    #[must_use]
    pub fn given_back(&self, now: Timestamp) -> Self {
        let over = Timestamp::from_millis(now.as_millis().saturating_sub(1));
        Self { until: self.until.min(over), ..self.clone() }
    }

    /// Checks that another controller may take the lease now.
    ///
    /// # Errors
    ///
    /// Names the holder, unless the lease has expired or the holder is known to have exited.
    pub fn may_be_taken(&self, life: HolderLife, now: Timestamp) -> Result<(), LeaseConflict> {
        if life == HolderLife::Gone || self.is_over(now) {
            return Ok(());
        }
        let until = self.ends(now);
        let (owner, fence) = (self.owner.clone(), self.fence);
        Err(LeaseConflict { owner, fence, until, left: until.since(now) })
    }
}
