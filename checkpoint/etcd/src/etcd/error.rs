//! Errors of the etcd store.

use reconciler_model::id::Uuid;

use crate::store::OpenError;

/// Why a journal in etcd could not be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum EtcdError {
    /// A certificate, key or password cannot be read.
    #[error("{0}")]
    Settings(String),
    /// No member answered, or the cluster has no quorum. A write may still take effect.
    #[error("cannot reach etcd: {0}")]
    Unreachable(String),
    /// etcd has exceeded its quota.
    #[error("etcd is out of space")]
    Full,
    /// etcd does not accept the credentials, or they lack a permission.
    #[error("etcd denied access: {0}")]
    Denied(String),
    /// etcd refused a request for another reason.
    #[error("etcd refused a request: {0}")]
    Refused(String),
    /// The keys changed too often to read or write them.
    #[error("the journal in etcd kept changing while it was accessed")]
    Contended,
    /// The lease has run out, or another driver leads.
    #[error("this driver is no longer the leader")]
    Deposed,
    /// The keys under the prefix are incomplete or were changed by hand.
    #[error("the journal in etcd is damaged: {0}")]
    Damaged(String),
    /// A newer version of Levelhead wrote the journal.
    #[error("a newer version of levelhead wrote the journal in etcd")]
    Newer,
    /// The prefix belongs to another run.
    #[error("the prefix holds the journal of run {0}")]
    OtherRun(Uuid),
    /// The state directory has a journal of its own.
    #[error("the run's journal is in SQLite, and has not been moved to etcd")]
    NotMoved,
    /// The state directory has a copy of the journal under another prefix.
    #[error("the run's journal is under the etcd prefix {0}")]
    OtherPrefix(String),
    /// The state directory has a copy of a journal that this cluster does not hold.
    #[error("this etcd cluster does not have the journal that the run has used so far")]
    OtherCluster,
    /// A move to etcd would overwrite the journal there.
    #[error("the prefix already holds a journal of this run")]
    Occupied,
    /// A move to etcd began in this place, and was interrupted.
    #[error("a move of the journal from {0} has not finished")]
    MoveUnfinished(String),
    /// The journal was moved out of etcd, to this place.
    #[error("the journal was moved from etcd to {0}")]
    MovedAway(String),
    /// etcd has gone back to an earlier state, for this reason.
    #[error("etcd was restored from a snapshot, and may have lost changes: {0}")]
    Restored(String),
    /// The local copy cannot be used.
    #[error(transparent)]
    Local(#[from] OpenError),
}

impl EtcdError {
    /// True if the same call may succeed later without a change on this machine.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Unreachable(_) | Self::Full | Self::Contended | Self::Deposed)
            || matches!(self, Self::Local(error) if error.is_busy())
    }
}
