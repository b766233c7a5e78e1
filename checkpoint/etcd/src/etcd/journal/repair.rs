//! Prepares the maintenance of a journal in etcd. None of this changes the journal there.

use std::path::{Path, PathBuf};

use reconciler_model::id::PlanHash;

use super::replace::Kept;
use crate::{
    etcd::{cluster::Cluster, error::EtcdError, keys::Stage},
    local::paths::StatePaths,
    sqlite::{position::Position, replica::detach},
};

/// A restore of etcd that an operator has yet to accept.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Restore {
    /// How it was noticed.
    pub why: String,
    /// The journal that the run would continue from.
    pub kept: Kept,
    /// True if this machine's copy has every commit that etcd has.
    pub is_copy_complete: bool,
    /// Changes whenever either journal does.
    pub hash: PlanHash,
}

impl Cluster {
    /// True if etcd holds the run's journal, and it is not being moved and has not been.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable, or if the prefix belongs to another run.
    pub fn holds_journal(&self) -> Result<bool, EtcdError> {
        Ok(self.stored()?.run.is_some_and(|(run, _)| run.stage == Stage::Active))
    }

    /// The other state directory to which the journal was moved from etcd, if it was.
    ///
    /// # Errors
    ///
    /// Fails like [`holds_journal`](Self::holds_journal).
    pub fn moved_to(&self) -> Result<Option<String>, EtcdError> {
        let Err(EtcdError::MovedAway(to)) = self.stored()?.check_active() else { return Ok(None) };
        Ok(Some(to).filter(|to| *to != self.place()))
    }

    /// Creates a new copy in the empty directory `dir`, from etcd alone. Returns false if the prefix
    /// is unused.
    ///
    /// # Errors
    ///
    /// Fails like [`catch_up`](Self::catch_up).
    pub fn download_to(&self, dir: &Path) -> Result<bool, EtcdError> {
        Self::new(self.settings().clone(), self.run(), dir)?.catch_up()
    }

    /// Writes the local copy to the empty directory `dir`, as a journal of its own. That can be
    /// changed, and then given to [`replace_with`](crate::etcd::Leadership::replace_with).
    ///
    /// # Errors
    ///
    /// Fails if the copy cannot be read, or `dir` cannot be written.
    pub fn detach_to(&self, dir: &Path) -> Result<(), EtcdError> {
        if self.local()?.is_some() {
            detach::duplicate(self.paths(), &StatePaths::new(dir))?;
        }
        Ok(())
    }

    /// Like [`detach_to`](Self::detach_to), from a new download, which has none of the local
    /// copy's damage. The download stays in a directory below `dir`.
    ///
    /// # Errors
    ///
    /// Fails like [`catch_up`](Self::catch_up), or if `dir` cannot be written.
    pub fn detach_download_to(&self, dir: &Path) -> Result<(), EtcdError> {
        let download = Self::new(self.settings().clone(), self.run(), &dir.join("download"))?;
        download.catch_up()?;
        download.detach_to(dir)
    }

    /// Moves the state directory's journal to the quarantine, even if it is damaged, so that the
    /// next [`catch_up`](Self::catch_up) creates a new copy. Returns its new directory, if it existed.
    ///
    /// # Errors
    ///
    /// Fails if a driver leads on this machine, or if the files cannot be moved.
    pub fn set_copy_aside(&self) -> Result<Option<PathBuf>, EtcdError> {
        Ok(detach::set_aside(self.paths())?)
    }

    /// The restore that [`accept_restore`](crate::etcd::Leadership::accept_restore) would accept.
    /// `None` if etcd was neither restored nor emptied.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable, or holds another journal than the one that was copied here.
    pub fn pending_restore(&self) -> Result<Option<Restore>, EtcdError> {
        let stored = self.stored()?;
        let checked = stored.check_active().and_then(|()| self.check_mark(&stored));
        let why = match checked.and_then(|()| self.catch_up()) {
            Ok(_) => return Ok(None),
            Err(EtcdError::Restored(why)) => why,
            Err(EtcdError::OtherCluster) => "it has no journal under the prefix".to_owned(),
            Err(error) => return Err(error),
        };
        let (local, stored) = self.replaceable()?;
        let hash = PlanHash::of(format!("{local:?} {:?}", stored.head).as_bytes());
        let order = |at: &Option<Position>| at.as_ref().map(|at| (at.epoch, at.seq));
        let kept = if order(&local) > order(&stored.head) { Kept::LocalCopy } else { Kept::Etcd };
        let is_copy_complete = order(&local) >= order(&stored.head);
        Ok(Some(Restore { why, kept, is_copy_complete, hash }))
    }
}
