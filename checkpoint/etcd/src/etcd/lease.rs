//! An etcd lease that a thread keeps alive, and this machine's own judgement of its end.
//!
//! etcd counts the lease time from when a renewal arrives. Counting a shorter time from when it was
//! sent therefore ends the lease here before etcd can give the run to another driver.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::Duration,
};

use super::{
    cluster::Cluster,
    error::EtcdError,
    gateway::wire::{self, Empty, Int, Streamed},
};
use crate::store::OpenError;

/// The milliseconds of each second of the lease that its holder uses. The rest allows for clocks
/// that run at different rates, and for calls that were just sent.
const USED: u64 = 800;
/// The milliseconds of each second of the lease between two renewals.
const BETWEEN_RENEWALS: u64 = 100;
/// The pause after a renewal that failed.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Milliseconds on a monotonic clock that also runs while the machine is suspended.
fn now() -> u64 {
    u64::try_from(checkpoint_os::since_boot().as_millis()).unwrap_or(u64::MAX)
}

/// The part of a lease that can be shared without keeping it alive.
#[derive(Debug)]
pub(super) struct Term {
    /// The end on the clock of [`now`]. Zero once it has passed.
    until: AtomicU64,
    /// The revision that created the leader key under this lease. Zero for a standby.
    pub(super) elected: AtomicU64,
}

impl Term {
    /// False for ever, once it has been false.
    pub(super) fn is_running(&self) -> bool {
        let is_running = now() < self.until.load(Ordering::SeqCst);
        if !is_running {
            self.end();
        }
        is_running
    }

    pub(super) fn end(&self) {
        self.until.store(0, Ordering::SeqCst);
    }

    fn extend(&self, to: u64) {
        let later = |until| (now() < until).then_some(to);
        self.until.fetch_update(Ordering::SeqCst, Ordering::SeqCst, later).unwrap_or_default();
    }
}

/// A granted lease. Dropping it revokes it.
#[derive(Debug)]
pub(super) struct Lease {
    pub(super) cluster: Cluster,
    pub(super) id: Int,
    pub(super) term: Arc<Term>,
}

impl Lease {
    pub(super) fn grant(cluster: &Cluster) -> Result<Self, EtcdError> {
        let seconds = Int(cluster.settings().lease.as_secs().max(1));
        let sent = now();
        let asked = wire::Lease { id: Int(0), seconds };
        let granted: wire::Lease = cluster.client().call("lease/grant", &asked)?;
        let until = sent.saturating_add(granted.seconds.0.saturating_mul(USED));
        let term = Arc::new(Term { until: until.into(), elected: 0.into() });
        let lease = Self { cluster: cluster.clone(), id: granted.id, term: Arc::clone(&term) };
        let kept = cluster.clone();
        thread::Builder::new()
            .name("etcd-lease".to_owned())
            .spawn(move || keep_alive(&kept, granted, &term))
            .map_err(|error| OpenError::io(cluster.paths().dir(), error))?;
        Ok(lease)
    }

    /// Ends the lease here, and then in etcd. If that fails, it runs out by itself.
    pub(super) fn revoke(&self) {
        self.term.end();
        let lease = wire::Lease { id: self.id, seconds: Int(0) };
        if let Err(error) = self.cluster.client().call::<Empty>("lease/revoke", &lease) {
            tracing::debug!(%error, "cannot revoke the etcd lease");
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.revoke();
    }
}

fn keep_alive(cluster: &Cluster, lease: wire::Lease, term: &Term) {
    let period = Duration::from_millis(lease.seconds.0.saturating_mul(BETWEEN_RENEWALS));
    thread::sleep(period);
    while term.is_running() {
        let sent = now();
        match renew(cluster, lease, term) {
            Ok(()) => {
                term.extend(sent.saturating_add(lease.seconds.0.saturating_mul(USED)));
                thread::sleep(period);
            }
            Err(EtcdError::Deposed) => term.end(),
            Err(error) => {
                tracing::debug!(%error, "cannot renew the etcd lease");
                thread::sleep(RETRY_AFTER);
            }
        }
    }
}

fn renew(cluster: &Cluster, lease: wire::Lease, term: &Term) -> Result<(), EtcdError> {
    let renewed: Streamed<wire::Lease> = cluster.client().call("lease/keepalive", &lease)?;
    let failed = || EtcdError::Unreachable("the renewal got no result".to_owned());
    if renewed.result.ok_or_else(failed)?.seconds.0 == 0 {
        return Err(EtcdError::Deposed);
    }
    // A member that has lost its quorum may still renew leases, but cannot serve this read.
    let elected = term.elected.load(Ordering::SeqCst);
    let (_, [leader]) = cluster.client().get([&cluster.keys().leader])?;
    let is_kept = elected == 0 || leader.is_some_and(|key| key.create_revision.0 == elected);
    if is_kept { Ok(()) } else { Err(EtcdError::Deposed) }
}
