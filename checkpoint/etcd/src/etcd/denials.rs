//! Finds the calls that etcd denies to a user whose role covers only the run's prefix.

use std::{
    sync::PoisonError,
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};

use super::{
    cluster::Cluster,
    error::EtcdError,
    gateway::wire::{Compaction, Empty, Int},
};

/// How long a result is reused. A check adds an entry to etcd's Raft log.
const KEPT_FOR: Duration = Duration::from_mins(1);

/// The calls that a driver would make, but may not.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Denials {
    /// Never set unless [`Settings::compact`](super::Settings::compact) is.
    pub compaction: bool,
    /// The size and the Raft index then come from the metrics.
    pub status: bool,
    /// The metrics cannot replace the status.
    pub metrics: bool,
}

impl Denials {
    /// True if nothing is denied.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Cluster {
    /// Tries the calls that need more than access to the prefix. It changes no key.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable, or does not accept the login.
    #[doc(hidden)]
    pub fn denials(&self) -> Result<Denials, EtcdError> {
        if self.settings().login.is_none() {
            return Ok(Denials::default());
        }
        let known = || self.known_denials().lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, denials)) = known().filter(|(at, _)| at.elapsed() < KEPT_FOR) {
            return Ok(denials);
        }
        let status = self.status()?.is_none();
        let metrics = status && {
            let found = self.metrics()?;
            found.size.and(found.revision).and(found.raft_index).is_none()
        };
        let compaction = self.settings().compact && !self.may_compact()?;
        let denials = Denials { compaction, status, metrics };
        *known() = Some((Instant::now(), denials));
        Ok(denials)
    }

    /// etcd checks the permission first, and then refuses a revision that it has not reached.
    fn may_compact(&self) -> Result<bool, EtcdError> {
        let never = Compaction { revision: Int(i64::MAX.cast_unsigned()) };
        match self.client().call_if_permitted::<Empty>("kv/compaction", &never) {
            Err(EtcdError::Refused(_)) => Ok(true),
            result => Ok(result?.is_some()),
        }
    }
}
