//! Changes a journal in etcd as a whole. The change is made to a temporary duplicate, which then
//! replaces the journal in etcd. The machines' copies only ever follow etcd.

use std::path::{Path, PathBuf};

use checkpoint::{
    etcd::{EtcdError, Leadership},
    local::make_dir,
    sqlite::maintenance::backup,
    store::OpenError,
};
use driver_event_loop::providers::StartError;
use tui_session::output::exit::Failure;

use super::{accept, access::EtcdRun, credentials, scratch::Scratch};
use crate::location::{JournalLocation, now};

/// What a change does with the current journal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    /// Builds on it, so it must be intact and current.
    Edits,
    /// Discards it, so it may be damaged or lost.
    Replaces,
}

pub(crate) struct Rewrite<'a> {
    run: &'a EtcdRun,
    scratch: Scratch,
    /// `None` for a preview.
    leadership: Option<Leadership>,
    is_copy_damaged: bool,
}

impl<'a> Rewrite<'a> {
    pub(crate) fn begin(
        run: &'a EtcdRun,
        journal: &JournalLocation,
        change: Change,
        is_confirmed: bool,
    ) -> Result<Self, Failure> {
        let leadership =
            if is_confirmed { Some(run.lead()?) } else { run.check_idle().map(|()| None)? };
        let (cluster, scratch) = (&run.cluster, Scratch::new(&journal.paths)?);
        let mut is_copy_damaged = false;
        match (cluster.catch_up(), change) {
            (Ok(_), _)
            | (Err(EtcdError::Restored(_) | EtcdError::Damaged(_)), Change::Replaces) => {}
            (Err(EtcdError::OtherCluster), Change::Replaces) if !cluster.holds_journal()? => {}
            (Err(error @ EtcdError::OtherCluster), Change::Replaces) => {
                return Err(accept::failure(error, journal));
            }
            // While etcd has a journal, the error leads to `resync`, which loses nothing.
            (Err(EtcdError::Local(OpenError::Damaged { .. })), Change::Replaces)
                if !matches!(cluster.download_to(&scratch.dir().join("etcd")), Ok(true)) =>
            {
                is_copy_damaged = true;
            }
            (Err(error), _) => return Err(error.into()),
        }
        if change == Change::Edits {
            cluster.detach_download_to(scratch.dir())?;
        } else if !is_copy_damaged {
            cluster.detach_to(scratch.dir())?;
        }
        Ok(Self { run, scratch, leadership, is_copy_damaged })
    }

    /// The state directory to change.
    pub(crate) fn dir(&self) -> &Path {
        self.scratch.dir()
    }

    /// Backs up the unchanged journal in the run's own state directory.
    pub(crate) fn back_up(&self) -> Result<PathBuf, Failure> {
        let (dir, now) = (self.run.cluster.paths().backups(), now());
        make_dir(&dir).map_err(StartError::Journal)?;
        let file = dir.join(format!("{}.db", now.as_millis()));
        backup::make(self.dir(), &file, now)?;
        Ok(file)
    }

    /// Makes the changed journal the run's.
    pub(crate) fn publish(&self) -> Result<(), Failure> {
        let Some(leadership) = &self.leadership else { return Ok(()) };
        credentials::check(self.dir()).map_err(|failure| {
            failure.hint("use a backup that was made after the credential was removed")
        })?;
        if self.is_copy_damaged {
            self.run.cluster.set_copy_aside()?;
        }
        if !self.run.cluster.holds_journal()? {
            self.run.files().upload(leadership)?;
        }
        Ok(leadership.replace_with(self.dir())?)
    }
}
