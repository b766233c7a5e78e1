//! Opens the journal for the leader.

use std::sync::Arc;

use reconciler_model::id::Fence;

use super::{append::Appender, snapshot::Snapshotter};
use crate::{
    etcd::{election::Leadership, error::EtcdError, keys::Stage},
    model::{owner::OwnerClaim, recovered::Recovered},
    sqlite::{
        Journal,
        empty_journal::NoJournal,
        replica::{capture::Replication, copy},
    },
};

impl Leadership {
    /// Takes ownership of the run for `claim`, like [`Journal::open`], and creates the journal if
    /// the prefix is unused. The leases of open operations are taken over at once.
    ///
    /// The new fence is at least the time of the claim in seconds, so that even a journal that has
    /// gone back in time does not repeat one. Once the leadership ends, commits fail with
    /// [`StoreError::Fenced`](crate::store::StoreError::Fenced), and the journal's
    /// [`fence_reader`](Journal::fence_reader) reports a higher fence. While etcd is full or
    /// unreachable, commits wait.
    ///
    /// # Errors
    ///
    /// Fails like [`Cluster::catch_up`](crate::etcd::Cluster::catch_up) and [`Journal::open`].
    pub fn open_journal(
        &self,
        claim: &OwnerClaim,
        wake: Box<dyn Fn() + Send>,
    ) -> Result<(Journal, Recovered), EtcdError> {
        let (cluster, writer) = (self.cluster(), self.writer());
        let (local, stored) = (cluster.local()?, cluster.stored()?);
        stored.check_active()?;
        if stored.run.is_none() && local.is_none() {
            NoJournal::Gone.is_new(cluster.paths())?;
            writer.publish(&stored, &copy::empty(), None, Stage::Active)?;
        } else {
            cluster.check_mark(&stored)?;
        }
        cluster.catch_up()?;
        let stored = cluster.stored()?;
        writer.refresh_mark(&stored)?;
        let term = Arc::clone(&writer.term);
        let replication = Replication {
            log: Box::new(Appender::new(self, Snapshotter::new(writer, &stored)?)),
            is_leader: Arc::new(move || term.is_running()),
            lowest_fence: Fence::new(claim.started.as_millis() / 1_000),
        };
        Journal::open_replicated(cluster.paths().dir(), claim, replication, wake)
            .map_err(|error| if self.is_held() { error.into() } else { EtcdError::Deposed })
    }
}
