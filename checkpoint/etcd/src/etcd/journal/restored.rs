//! Detects that etcd was restored from a snapshot, without needing a copy that has seen more.

use std::{thread, time::Duration};

use crate::etcd::{
    cluster::{Cluster, Stored},
    election::Writer,
    error::EtcdError,
    gateway::wire::{Op, Range, Status, Txn},
    keys::{self, ClusterMark, RunRecord},
};

/// The pause before a second reading. In the metrics, the Raft index can lag behind the revision.
const METRICS_LAG: Duration = Duration::from_millis(500);

/// One member's view of its cluster.
struct Progress {
    cluster: u64,
    /// The Raft index and the revision. `None` if etcd does not tell this user.
    log: Option<(u64, u64)>,
}

fn lead(index: u64, revision: u64) -> i64 {
    index.cast_signed().saturating_sub(revision.cast_signed())
}

impl Cluster {
    /// Stops all drivers until an operator accepts the restore. Returns the error to report.
    pub(super) fn flag_restore(&self, why: &str) -> EtcdError {
        let success = vec![Op::put(&self.keys().restored, why.into())];
        match self.client().txn(&Txn { success, ..Txn::default() }) {
            Ok(_) => EtcdError::Restored(why.to_owned()),
            Err(error) => error,
        }
    }

    /// Fails if the cluster is not the one that stored the run's mark.
    pub(in crate::etcd) fn check_mark(&self, stored: &Stored) -> Result<(), EtcdError> {
        let Some(mark) = stored.run.as_ref().and_then(|(run, _)| run.mark) else { return Ok(()) };
        // Both numbers are from one member, whose log is never behind the revision that it serves.
        let has_restarted = |(index, revision)| {
            revision >= stored.revision && lead(index, stored.revision) < mark.lead
        };
        let Progress { cluster, log } = self.progress()?;
        if cluster != mark.cluster {
            return Err(self.flag_restore("the cluster has another ID than before"));
        }
        if log.is_some_and(has_restarted) {
            thread::sleep(METRICS_LAG);
            if self.progress()?.log.is_some_and(has_restarted) {
                return Err(self.flag_restore("its Raft log has started again"));
            }
        }
        Ok(())
    }

    /// The cluster's mark. Without a Raft index, it has only the cluster's ID.
    pub(super) fn mark(&self) -> Result<ClusterMark, EtcdError> {
        let Progress { cluster, log } = self.progress()?;
        // The revision is read last, so that writes in between can only lower the mark.
        let (revision, _) = self.client().get([&self.keys().head])?;
        let lead = log.map_or(i64::MIN, |(index, _)| lead(index, revision));
        Ok(ClusterMark { cluster, lead })
    }

    fn progress(&self) -> Result<Progress, EtcdError> {
        if let Some(Status { header, raft_index, .. }) = self.status()? {
            let log = Some((raft_index.0, header.revision.0));
            return Ok(Progress { cluster: header.cluster_id.0, log });
        }
        let success = vec![Op::Get(Range::key(&self.keys().head))];
        let header = self.client().txn(&Txn { success, ..Txn::default() })?.header;
        let metrics = self.metrics()?;
        Ok(Progress { cluster: header.cluster_id.0, log: metrics.raft_index.zip(metrics.revision) })
    }
}

impl Writer {
    /// Stores the current mark, so that a snapshot from now on is recognised.
    pub(super) fn refresh_mark(&self, stored: &Stored) -> Result<(), EtcdError> {
        let Some((run, revision)) = stored.run.clone() else { return Ok(()) };
        let run = RunRecord { mark: Some(self.cluster.mark()?), ..run };
        self.replace(&self.cluster.keys().run, revision, &keys::encode(&run), Vec::new())
    }
}
