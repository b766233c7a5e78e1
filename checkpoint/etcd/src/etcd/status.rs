//! Reports the drivers of a run, and the space that is left in etcd.

use serde::{Deserialize, Serialize};

use super::{
    cluster::Cluster,
    election::Member,
    error::EtcdError,
    gateway::{
        metrics::Metrics,
        wire::{Alarms, Empty, Status},
    },
    handover::Peers,
};

/// etcd's quota, unless its metrics give another.
const DEFAULT_QUOTA: u64 = 2 << 30;

/// The shared file with the number of failovers.
const FAILOVERS: &str = "failovers";

/// The drivers of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Drivers {
    /// The one that supervises the run.
    pub leader: Option<Member>,
    /// The others.
    pub standbys: Vec<Member>,
}

/// The size of etcd's database, with the keys of all its users.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Space {
    /// The size in bytes.
    pub used: u64,
    /// The size at which etcd stops accepting writes.
    pub quota: u64,
    /// True if it has stopped.
    pub is_full: bool,
}

impl Space {
    /// True from 80% of the quota.
    pub const fn is_low(&self) -> bool {
        self.is_full || self.used.saturating_mul(5) >= self.quota.saturating_mul(4)
    }
}

impl Cluster {
    /// The drivers whose leases have not run out.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable.
    pub fn drivers(&self) -> Result<Drivers, EtcdError> {
        let Peers { leader, standbys } = self.peers()?;
        let standbys = standbys.into_iter().map(|peer| peer.member).collect();
        Ok(Drivers { leader: leader.map(|peer| peer.member), standbys })
    }

    /// How many times a standby has taken over.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable.
    pub fn failovers(&self) -> Result<u64, EtcdError> {
        Ok(self.stored_failovers()?.0)
    }

    /// Counts a failover. The new leader calls it once.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable or full.
    pub fn count_failover(&self) -> Result<(), EtcdError> {
        let (count, revision) = self.stored_failovers()?;
        let text = count.saturating_add(1).to_string();
        self.swap_file(FAILOVERS, revision, text.as_bytes()).map(drop)
    }

    fn stored_failovers(&self) -> Result<(u64, u64), EtcdError> {
        let file = self.files(FAILOVERS)?.remove(FAILOVERS);
        let count = |content: &[u8]| serde_json::from_slice(content).unwrap_or(0);
        Ok(file.map_or((0, 0), |file| (count(&file.content), file.revision)))
    }

    /// A value that changes with the local copy, or `None` if there is no copy.
    ///
    /// # Errors
    ///
    /// Fails if the copy cannot be read.
    pub fn copy_version(&self) -> Result<Option<(u64, u64)>, EtcdError> {
        Ok(self.local()?.map(|at| (at.epoch, at.seq)))
    }

    /// The space of one member. This downloads its metrics, so call it seldom.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable, or does not tell this user.
    pub fn space(&self) -> Result<Space, EtcdError> {
        let (status, metrics) = (self.status()?, self.metrics());
        let quota = metrics.as_ref().ok().and_then(|it| it.quota).unwrap_or(DEFAULT_QUOTA);
        if let Some(status) = status {
            let is_full = status.errors.iter().any(|error| error.contains("NOSPACE"));
            return Ok(Space { used: status.db_size.0, quota, is_full });
        }
        let hidden = || EtcdError::Denied("it tells this user neither status nor metrics".into());
        let used = metrics?.size.ok_or_else(hidden)?;
        let alarms = self.client().call_if_permitted("maintenance/alarm", &Empty {})?;
        let has_alarm = |all: Alarms| all.alarms.iter().any(|it| it.alarm == "NOSPACE");
        Ok(Space { used, quota, is_full: alarms.map_or(used >= quota, has_alarm) })
    }

    /// `None` if etcd does not tell this user.
    pub(super) fn status(&self) -> Result<Option<Status>, EtcdError> {
        self.client().call_if_permitted("maintenance/status", &Empty {})
    }

    pub(super) fn metrics(&self) -> Result<Metrics, EtcdError> {
        Ok(Metrics::parse(&self.client().metrics()?))
    }
}
