//! The files that a server and the keeper share for each lease. They hold no secrets.
//!
//! An order counts only while the lease's empty `.armed` file exists. A stop deletes that first, which
//! works on a full disk and needs no answer from the keeper.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use executor_os::identity::boot_id;
use executor_util::atomic_file::{self, if_found};
use executor_volume::create_private_dir;
use reconciler_model::{
    effect::{ExitStatus, OwnedLease, WorkloadState},
    observed::{LeaseId, ProviderMetadata},
    time::Millis,
};
use serde::{Deserialize, Serialize};

const ARMED: &str = "armed";
const RESTARTS: &str = "restarts";
const STOP: &str = "stop";
/// Exists once the host has stopped the workload by itself.
const INTERRUPTED: &str = "interrupted";
/// Has the ID of the boot in which the keeper saw the workload run, until it sees the exit.
const WATCHED: &str = "watched";

/// How the host stops a workload without a driver.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Stop {
    pub(crate) grace: Millis,
    /// The length of its longest chain of dependencies. The highest stops first.
    pub(crate) depth: u32,
}

#[derive(Default, Serialize, Deserialize)]
struct Restarts {
    /// The keeper's restarts during the whole life of the lease.
    count: u32,
    /// The workload that it has started in place of the driver's.
    workload: Option<ProviderMetadata>,
}

pub(crate) struct OrderFiles {
    dir: PathBuf,
}

impl OrderFiles {
    /// `root` is the provider's directory.
    pub(crate) fn new(root: &Path) -> Self {
        Self { dir: root.join("orders") }
    }

    /// This is also the keeper's working directory.
    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    pub(super) fn arm(&self, lease: &LeaseId) -> io::Result<()> {
        create_private_dir(&self.dir)?;
        File::create(self.path(lease, ARMED)).map(drop)
    }

    pub(super) fn is_armed(&self, lease: &LeaseId) -> bool {
        self.path(lease, ARMED).exists()
    }

    pub(crate) fn disarm(&self, lease: &LeaseId) -> io::Result<()> {
        if_found(fs::remove_file(self.path(lease, ARMED))).map(drop)
    }

    pub(super) fn note_restart(
        &self,
        lease: &LeaseId,
        workload: ProviderMetadata,
    ) -> io::Result<()> {
        let count = self.read(lease).count.saturating_add(1);
        self.write(lease, &Restarts { count, workload: Some(workload) })
    }

    /// Forgets the keeper's workload, before the driver starts one of its own.
    pub(crate) fn note_driver_start(&self, lease: &LeaseId) -> io::Result<()> {
        if_found(fs::remove_file(self.path(lease, INTERRUPTED)))?;
        self.note_exit(lease)?;
        let Restarts { count, workload: Some(_) } = self.read(lease) else { return Ok(()) };
        self.write(lease, &Restarts { count, workload: None })
    }

    /// Deletes the records of a lease that is destroyed.
    pub(crate) fn forget(&self, lease: &LeaseId) {
        for extension in [RESTARTS, STOP, INTERRUPTED, WATCHED] {
            if let Err(error) = if_found(fs::remove_file(self.path(lease, extension))) {
                tracing::warn!(%error, %lease, "cannot delete the record `{extension}`");
            }
        }
    }

    pub(crate) fn set_stop(&self, lease: &LeaseId, stop: Stop) -> io::Result<()> {
        let path = self.path(lease, STOP);
        let text = serde_json::to_vec(&stop)?;
        if fs::read(&path).is_ok_and(|known| known == text) {
            return Ok(());
        }
        create_private_dir(&self.dir)?;
        fs::write(path, text)
    }

    /// A node of an earlier release has no record.
    pub(super) fn stop_of(&self, lease: &LeaseId) -> Stop {
        let bytes = fs::read(self.path(lease, STOP)).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or(Stop { grace: Millis::from_secs(10), depth: 0 })
    }

    pub(super) fn interrupt(&self, lease: &LeaseId) {
        if let Err(error) = File::create(self.path(lease, INTERRUPTED)) {
            tracing::warn!(%error, %lease, "cannot record a stop");
        }
    }

    /// Marks the services that a driver knew to run, and that a listing has missed.
    pub(super) fn interrupt_unlisted(&self, listed: &[OwnedLease]) {
        for file in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            if let Some((id, ARMED)) = file.file_name().to_string_lossy().rsplit_once('.')
                && listed.iter().all(|node| node.lease.id.as_str() != id)
            {
                self.interrupt(&LeaseId::new(id));
            }
        }
    }

    pub(super) fn note_running(&self, lease: &LeaseId) -> io::Result<()> {
        atomic_file::replace_unsynced(
            &self.path(lease, WATCHED),
            boot_id().map_err(io::Error::other)?.as_bytes(),
        )
    }

    pub(super) fn note_exit(&self, lease: &LeaseId) -> io::Result<()> {
        if_found(fs::remove_file(self.path(lease, WATCHED))).map(drop)
    }

    fn ran_until_reboot(&self, lease: &LeaseId) -> bool {
        fs::read_to_string(self.path(lease, WATCHED))
            .is_ok_and(|seen| boot_id().is_ok_and(|boot| boot != seen))
    }

    /// A workload that exits with 0 because the host has stopped it has not completed.
    pub(crate) fn correct(&self, lease: &LeaseId, status: &mut ExitStatus) {
        if *status == ExitStatus::Code(0)
            && (self.path(lease, INTERRUPTED).exists() || self.ran_until_reboot(lease))
        {
            *status = ExitStatus::Signal(rustix::process::Signal::TERM.as_raw());
        }
    }

    /// The workload that has taken the place of the one that the driver started.
    pub(crate) fn successor(&self, lease: &LeaseId) -> Option<ProviderMetadata> {
        self.read(lease).workload
    }

    /// Adds the keeper's restarts to an entry of a listing.
    pub(crate) fn report(&self, listed: &mut OwnedLease) {
        let Restarts { count, workload: successor } = self.read(&listed.lease.id);
        if count > 0 {
            listed.lease.handle = listed.lease.handle.with_host_restarts(count);
        }
        if let WorkloadState::Exited { status, .. } = &mut listed.workload {
            self.correct(&listed.lease.id, status);
        }
        // A listing of containers does not identify their workloads.
        if let WorkloadState::Running { workload } = &mut listed.workload
            && let Some(successor) = successor
        {
            *workload = successor;
        }
    }

    /// A lost record is harmless: the driver sees that its own workload has exited, and replaces the node.
    fn read(&self, lease: &LeaseId) -> Restarts {
        let bytes = fs::read(self.path(lease, RESTARTS)).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    fn write(&self, lease: &LeaseId, restarts: &Restarts) -> io::Result<()> {
        atomic_file::replace_unsynced(&self.path(lease, RESTARTS), &serde_json::to_vec(restarts)?)
    }

    fn path(&self, lease: &LeaseId, extension: &str) -> PathBuf {
        self.dir.join(format!("{lease}.{extension}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_workload_that_ran_until_a_reboot_has_not_completed() {
        let dir = tempfile::tempdir().unwrap();
        let files = OrderFiles::new(dir.path());
        let lease = LeaseId::new("worker");
        let is_completed = || {
            let mut status = ExitStatus::Code(0);
            files.correct(&lease, &mut status);
            status == ExitStatus::Code(0)
        };
        files.arm(&lease).unwrap();
        files.note_running(&lease).unwrap();
        assert!(is_completed());
        fs::write(files.path(&lease, WATCHED), "an earlier boot").unwrap();
        assert!(!is_completed());
        files.note_driver_start(&lease).unwrap();
        assert!(is_completed());
    }
}
