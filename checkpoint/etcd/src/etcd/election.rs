//! Elects the one driver that may write.
//!
//! The leader is the driver that created the leader key under its lease. Every write compares the
//! revision of that creation.

use std::sync::{Arc, atomic::Ordering};

use reconciler_model::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{
    cluster::Cluster,
    error::EtcdError,
    gateway::wire::{Bytes, Compare, Op, Range, Txn},
    handover::Readiness,
    keys,
    lease::Lease,
};

/// A driver, as the others see it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Member {
    /// The name of its machine.
    pub host: String,
    /// Its process id.
    pub pid: u32,
    /// The address of its API, if it serves one on the network.
    pub address: Option<String>,
    /// When it joined.
    pub since: Timestamp,
    /// The result of its own checks. Commands and earlier releases have none.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Box<Readiness>>,
}

impl Member {
    /// Describes the calling process.
    pub fn this_process(address: Option<String>, now: Timestamp) -> Self {
        let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
        Self { host, pid: std::process::id(), address, since: now, readiness: None }
    }
}

/// A driver's place among the drivers of a run. It lasts until it and its [`Leadership`] are
/// dropped, or until its lease cannot be renewed. The driver must then join again.
#[derive(Debug)]
pub struct Membership {
    pub(super) lease: Arc<Lease>,
    member: Member,
}

/// The right to write the run. Once the last clone, the journal and the [`Membership`] are dropped,
/// a standby can take over at once.
#[derive(Clone, Debug)]
pub struct Leadership(pub(super) Arc<Lease>);

impl Cluster {
    /// Registers a driver as a standby.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable or full.
    pub fn join(&self, member: Member) -> Result<Membership, EtcdError> {
        let joined = Membership { lease: Arc::new(Lease::grant(self)?), member };
        let key = self.keys().driver(joined.lease.id.0);
        self.client().txn(&Txn { success: vec![joined.announce(&key)], ..Txn::default() })?;
        Ok(joined)
    }
}

impl Membership {
    /// False once the lease may have run out.
    pub fn is_alive(&self) -> bool {
        self.lease.term.is_running()
    }

    /// Becomes the leader if there is none. It does not wait, and writes nothing if there is one.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable or full, and with [`EtcdError::Deposed`] if the lease is over.
    pub fn campaign(&self) -> Result<Option<Leadership>, EtcdError> {
        let Lease { cluster, id, term } = &*self.lease;
        let key = &cluster.keys().leader;
        let (_, [mut leader]) = cluster.client().get([key])?;
        if leader.is_none() && self.is_alive() {
            let read = Op::Get(Range::key(key));
            let txn = Txn {
                compare: vec![Compare::created(key, 0)],
                success: vec![self.announce(key), read.clone()],
                failure: vec![read],
            };
            let [first, second] = cluster.client().txn(&txn)?.found();
            leader = first.or(second);
        }
        if !self.is_alive() {
            return Err(EtcdError::Deposed);
        }
        // This also recognises a handover, and an earlier attempt whose response was lost.
        Ok(leader.filter(|leader| leader.lease == *id).map(|leader| {
            term.elected.store(leader.create_revision.0, Ordering::SeqCst);
            Leadership(Arc::clone(&self.lease))
        }))
    }

    fn announce(&self, key: &str) -> Op {
        Op::Put { key: key.into(), value: Bytes(keys::encode(&self.member)), lease: self.lease.id }
    }
}

impl Leadership {
    /// False from the moment that another driver could take over, by this machine's clock. It needs
    /// no request, and never becomes true again.
    pub fn is_held(&self) -> bool {
        self.0.term.is_running()
    }

    /// Ends the leadership and the membership now, even if clones remain.
    pub fn resign(&self) {
        self.0.revoke();
    }

    /// The run that it leads.
    pub fn cluster(&self) -> &Cluster {
        &self.0.cluster
    }

    /// A handle that does not keep the lease alive.
    pub(super) fn writer(&self) -> Writer {
        Writer { cluster: self.0.cluster.clone(), term: Arc::clone(&self.0.term) }
    }
}

/// Writes as the leader.
#[derive(Clone, Debug)]
pub(super) struct Writer {
    pub(super) cluster: Cluster,
    pub(super) term: Arc<super::lease::Term>,
}

impl Writer {
    /// The condition that this driver still leads.
    pub(super) fn guard(&self) -> Compare {
        Compare::created(&self.cluster.keys().leader, self.term.elected.load(Ordering::SeqCst))
    }

    /// Applies `writes` if this driver leads and `conditions` hold, and returns whether they did.
    ///
    /// A request may be repeated, or arrive after a later one. The conditions must make that
    /// harmless, and the caller must read the keys back if the result is false.
    pub(super) fn write(
        &self,
        mut conditions: Vec<Compare>,
        writes: Vec<Op>,
    ) -> Result<bool, EtcdError> {
        if !self.term.is_running() {
            return Err(EtcdError::Deposed);
        }
        conditions.push(self.guard());
        let failure = vec![Op::Get(Range::key(&self.cluster.keys().leader))];
        let txn = Txn { compare: conditions, success: writes, failure };
        let result = self.cluster.client().txn(&txn)?;
        if result.succeeded {
            return Ok(true);
        }
        let [leader] = result.found();
        if leader
            .is_some_and(|key| key.create_revision.0 == self.term.elected.load(Ordering::SeqCst))
        {
            return Ok(false);
        }
        self.term.end();
        Err(EtcdError::Deposed)
    }

    /// Sets `key` to `value` together with `more`, unless it has changed since `revision`.
    pub(super) fn replace(
        &self,
        key: &str,
        revision: u64,
        value: &[u8],
        mut more: Vec<Op>,
    ) -> Result<(), EtcdError> {
        more.push(Op::put(key, value.to_vec()));
        if self.write(vec![Compare::modified(key, revision)], more)? {
            return Ok(());
        }
        let (_, [found]) = self.cluster.client().get([key])?;
        found.filter(|found| found.value.0 == value).map(drop).ok_or(EtcdError::Contended)
    }
}
