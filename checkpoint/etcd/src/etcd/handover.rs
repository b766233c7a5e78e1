//! The reports with which drivers compare themselves, and the handover of the lead.
//!
//! A report is more fields in a driver's own key, which earlier releases ignore. A leader hands
//! over by deleting the leader key and creating it under its successor's lease. The successor's
//! next campaign finds it there, whatever its release.

use std::sync::atomic::Ordering;

use reconciler_model::leadership::Obstacles;
use serde::{Deserialize, Serialize};

use super::{
    cluster::Cluster,
    election::{Leadership, Member, Membership},
    error::EtcdError,
    gateway::wire::{Bytes, Compare, Int, KeyValue, Op, Range, Txn},
    keys,
    lease::Lease,
};

/// A driver's own judgement of whether it can do a leader's work.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Readiness {
    /// Its version of Levelhead.
    pub version: String,
    /// The work that it cannot do.
    pub obstacles: Obstacles,
}

impl Readiness {
    /// The report of this build.
    pub fn new(obstacles: Obstacles) -> Self {
        Self { version: env!("CARGO_PKG_VERSION").to_owned(), obstacles }
    }
}

/// A driver with all that its key holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Peer {
    /// Its lease, which changes whenever it joins.
    #[serde(skip)]
    pub id: u64,
    /// The driver.
    #[serde(flatten)]
    pub member: Member,
    /// The leader's obstacles when a standby's check began. A leader removes it once it runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compared_with: Option<Obstacles>,
    /// The number of handovers in a row that made it the leader.
    #[serde(default)]
    pub streak: u32,
}

impl Peer {
    /// `None` if it has reported nothing.
    pub fn obstacles(&self) -> Option<&Obstacles> {
        self.member.readiness.as_ref().map(|it| &it.obstacles)
    }

    fn decode(found: &KeyValue) -> Result<Self, EtcdError> {
        Ok(Self { id: found.lease.0, ..keys::decode(found)? })
    }

    fn put(&self, key: &str) -> Op {
        Op::Put { key: key.into(), value: Bytes(keys::encode(self)), lease: Int(self.id) }
    }
}

/// The drivers of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peers {
    /// The one that holds the leader key.
    pub leader: Option<Peer>,
    /// The others, in the order in which they joined.
    pub standbys: Vec<Peer>,
}

/// The value of the `handover` key.
#[derive(Serialize, Deserialize)]
struct Request {
    to: u64,
}

#[doc(hidden)]
impl Cluster {
    /// Like [`drivers`](Self::drivers), with their leases and reports.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable.
    pub fn peers(&self) -> Result<Peers, EtcdError> {
        let (revision, [leader]) = self.client().get([&self.keys().leader])?;
        let range = Range { revision: Int(revision), ..Range::under(&self.keys().drivers) };
        let mut all = self.client().list(range, 100)?;
        all.sort_by_key(|found| found.create_revision.0);
        let mut standbys = all.iter().map(Peer::decode).collect::<Result<Vec<_>, _>>()?;
        let leader = leader.as_ref().map(Peer::decode).transpose()?.map(|leader| {
            // The leader key never changes, so the latest report is in the driver's own key.
            let own = standbys.iter().position(|peer| peer.id == leader.id);
            let streak = leader.streak;
            own.map_or(leader, |index| Peer { streak, ..standbys.remove(index) })
        });
        Ok(Peers { leader, standbys })
    }

    /// Asks `leader` to hand over to `successor`.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable or full, and with [`EtcdError::Deposed`] if `leader` has gone.
    pub fn request_handover(&self, leader: &Peer, successor: &Peer) -> Result<(), EtcdError> {
        let (key, value) = (&self.keys().handover, keys::encode(&Request { to: successor.id }));
        let put = Op::Put { key: key.as_str().into(), value: Bytes(value), lease: Int(leader.id) };
        self.client().txn(&Txn { success: vec![put], ..Txn::default() }).map(drop)
    }

    /// The successor that the driver with the lease `leader` is asked to hand over to.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable.
    pub fn requested_successor(&self, leader: u64) -> Result<Option<u64>, EtcdError> {
        let (_, [found]) = self.client().get([&self.keys().handover])?;
        let own = found.filter(|found| found.lease.0 == leader);
        own.map(|found| Ok(keys::decode::<Request>(&found)?.to)).transpose()
    }
}

impl Lease {
    fn report(
        &self,
        readiness: Readiness,
        compared_with: Option<Obstacles>,
    ) -> Result<(), EtcdError> {
        let (client, key) = (self.cluster.client(), self.cluster.keys().driver(self.id.0));
        let (_, [found]) = client.get([&key])?;
        let mut peer = Peer { compared_with, ..Peer::decode(&found.ok_or(EtcdError::Deposed)?)? };
        peer.member.readiness = Some(Box::new(readiness));
        client.txn(&Txn { success: vec![peer.put(&key)], ..Txn::default() }).map(drop)
    }
}

#[doc(hidden)]
impl Membership {
    /// The [`Peer::id`] of this driver.
    pub fn id(&self) -> u64 {
        self.lease.id.0
    }

    /// Publishes the result of a check that began while the leader had `compared_with`.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable or full, and with [`EtcdError::Deposed`] if the lease is over.
    pub fn report(&self, readiness: Readiness, compared_with: Obstacles) -> Result<(), EtcdError> {
        self.lease.report(readiness, Some(compared_with))
    }
}

#[doc(hidden)]
impl Leadership {
    /// The [`Peer::id`] of this driver.
    pub fn id(&self) -> u64 {
        self.0.id.0
    }

    /// Publishes the leader's obstacles. It also tells commands that this leader can hand over.
    ///
    /// # Errors
    ///
    /// Fails like [`Membership::report`].
    pub fn report(&self, readiness: Readiness) -> Result<(), EtcdError> {
        self.0.report(readiness, None)
    }

    /// Removes a request to hand over.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable, or if this driver no longer leads.
    pub fn decline_handover(&self) -> Result<(), EtcdError> {
        let request = Range::key(&self.cluster().keys().handover);
        self.writer().write(Vec::new(), vec![Op::delete(request)]).map(drop)
    }

    /// Resigns, and makes `successor` the leader unless another driver wins in between. Call it
    /// only after the last action of the term.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable or full, or if `successor` has gone. The leadership ends all
    /// the same, and the standbys hold an election.
    pub fn hand_over(&self, successor: &Peer, streak: u32) -> Result<(), EtcdError> {
        let (client, key) = (self.cluster().client(), &self.cluster().keys().leader);
        self.0.term.end();
        let swap = |revision, write| {
            let compare = vec![Compare::created(key, revision)];
            client.txn(&Txn { compare, success: vec![write], ..Txn::default() }).map(drop)
        };
        // A put alone would keep the revision of the creation, by which writes are fenced.
        let result = swap(self.0.term.elected.load(Ordering::SeqCst), Op::delete(Range::key(key)))
            .and_then(|()| swap(0, Peer { streak, ..successor.clone() }.put(key)));
        self.resign();
        result
    }
}
