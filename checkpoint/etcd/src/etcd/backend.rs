//! The journal in etcd, behind the store traits.

use super::{cluster::Cluster, election::Member, error::EtcdError};
use crate::{
    model::owner::OwnerClaim,
    sqlite::backend::read_journal,
    store::{Backend, BackendError, BackendErrorKind, Leader, ReadStore},
};

/// To wait as a standby that others can see, use [`Cluster::join`] instead of `lead`.
impl Backend for Cluster {
    fn lead(&self, claim: &OwnerClaim, wake: Box<dyn Fn() + Send>) -> Result<Leader, BackendError> {
        let (host, pid, since) = (claim.host.clone(), claim.pid, claim.started);
        let held = || BackendError::new(BackendErrorKind::Held, "another driver leads the run");
        let elected = self.join(Member { host, pid, since, ..Member::default() })?.campaign()?;
        Ok(elected.ok_or_else(held)?.open_journal(claim, wake)?.into())
    }

    fn read(&self) -> Result<Box<dyn ReadStore>, BackendError> {
        self.catch_up()?;
        Ok(read_journal(self.paths().dir())?)
    }

    fn has_leader(&self) -> Result<bool, BackendError> {
        let (_, [leader]) = self.client().get([&self.keys().leader])?;
        Ok(leader.is_some())
    }
}

impl From<EtcdError> for BackendError {
    fn from(error: EtcdError) -> Self {
        let kind = match error {
            EtcdError::Local(error) => return error.into(),
            EtcdError::Unreachable(_) | EtcdError::Contended => BackendErrorKind::Unavailable,
            EtcdError::Full => BackendErrorKind::Full,
            EtcdError::Deposed => BackendErrorKind::Fenced,
            EtcdError::Damaged(_) => BackendErrorKind::Damaged,
            EtcdError::OtherRun(_) => BackendErrorKind::OtherRun,
            EtcdError::Settings(_)
            | EtcdError::Denied(_)
            | EtcdError::Refused(_)
            | EtcdError::Newer
            | EtcdError::NotMoved
            | EtcdError::OtherPrefix(_)
            | EtcdError::OtherCluster
            | EtcdError::Occupied
            | EtcdError::MoveUnfinished(_)
            | EtcdError::MovedAway(_)
            | EtcdError::Restored(_) => BackendErrorKind::Other,
        };
        Self::new(kind, error)
    }
}
