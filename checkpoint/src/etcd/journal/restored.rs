//! Detects that etcd was restored from a snapshot, without needing a copy that has seen more.

use crate::etcd::{
    cluster::{Cluster, Stored},
    election::Writer,
    error::EtcdError,
    gateway::wire::{Op, Txn},
    keys::{self, ClusterMark, RunRecord},
};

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
        let status = match self.status() {
            Err(EtcdError::Denied(_)) => return Ok(()),
            status => status?,
        };
        // Both numbers are from one member, whose log is never behind the revision that it serves.
        let now = lead(status.raft_index.0, status.header.revision.0.min(stored.revision));
        if status.header.cluster_id.0 != mark.cluster {
            Err(self.flag_restore("the cluster has another ID than before"))
        } else if now < mark.lead && status.header.revision.0 >= stored.revision {
            Err(self.flag_restore("its Raft log has started again"))
        } else {
            Ok(())
        }
    }

    /// The cluster's mark. `None` if etcd does not tell this user.
    pub(super) fn mark(&self) -> Result<Option<ClusterMark>, EtcdError> {
        let status = match self.status() {
            Err(EtcdError::Denied(_)) => return Ok(None),
            status => status?,
        };
        // The revision is read last, so that writes in between can only lower the mark.
        let lead = lead(status.raft_index.0, self.client().get([&self.keys().head])?.0);
        Ok(Some(ClusterMark { cluster: status.header.cluster_id.0, lead }))
    }
}

impl Writer {
    /// Stores the current mark, so that a snapshot from now on is recognised.
    pub(super) fn refresh_mark(&self, stored: &Stored) -> Result<(), EtcdError> {
        let Some((run, revision)) = stored.run.clone() else { return Ok(()) };
        let run = RunRecord { mark: self.cluster.mark()?, ..run };
        self.replace(&self.cluster.keys().run, revision, &keys::encode(&run), Vec::new())
    }
}
