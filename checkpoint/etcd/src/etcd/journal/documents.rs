//! Commits documents while no driver runs, and keeps out the releases that do not read them.

use std::sync::atomic::AtomicBool;

use super::{append::Appender, snapshot::Snapshotter};
use crate::{
    etcd::{
        election::Leadership,
        error::EtcdError,
        keys::{self, FORMAT, RunRecord},
    },
    model::document::DocumentWrite,
    sqlite::replica::{capture::Log as _, rows},
};

#[doc(hidden)]
impl Leadership {
    /// Commits `writes` without taking ownership of the run, so the fence stays. The journal must
    /// not be open.
    ///
    /// # Errors
    ///
    /// Fails like [`Cluster::catch_up`](crate::etcd::Cluster::catch_up), and with
    /// [`EtcdError::Deposed`] if the outcome is unknown.
    pub fn write_documents(&self, writes: &[DocumentWrite]) -> Result<(), EtcdError> {
        let cluster = self.cluster();
        cluster.catch_up()?;
        let stored = cluster.stored()?;
        cluster.check_mark(&stored)?;
        let head = stored.head.as_ref().ok_or(EtcdError::OtherCluster)?;
        let mut log = Appender::new(self, Snapshotter::new(self.writer(), &stored)?);
        let appended = log.append(&rows::of_documents(writes), head, &AtomicBool::new(true));
        appended.ok_or(EtcdError::Deposed)?;
        cluster.catch_up().map(drop)
    }

    /// Makes drivers of release 0c5449bb refuse the run, unless one of them stands by. Returns true
    /// if they refuse it.
    ///
    /// # Errors
    ///
    /// Fails if this driver no longer leads, or if etcd is unreachable or full.
    pub fn exclude_earlier_releases(&self) -> Result<bool, EtcdError> {
        let cluster = self.cluster();
        let earlier = cluster.stored()?.run.filter(|(run, _)| run.format < FORMAT);
        let Some((run, revision)) = earlier else { return Ok(true) };
        if cluster.drivers()?.standbys.iter().any(|it| it.readiness.is_none()) {
            return Ok(false);
        }
        let run = keys::encode(&RunRecord { format: FORMAT, ..run });
        self.writer().replace(&cluster.keys().run, revision, &run, Vec::new()).map(|()| true)
    }
}
