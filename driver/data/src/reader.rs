//! The access of a front end to a volume. All calls block.

use std::path::{Path, PathBuf};

use driver_controller::options::Options;
use executor_volume::{
    ArchivePlace, Contents, DatedArchive, HostPath, NewArchive, SavedCopy, Volume, VolumeError,
    VolumeReport, VolumeStore, VolumeUser,
};
use reconciler_core::{desired::ClusterShape, id::LogicalNodeId};

use crate::{error::DataError, store::open_store};

/// Inspects a volume and its archives. It cannot change the volume.
#[derive(Clone)]
pub struct VolumeReader {
    store: VolumeStore,
    pub volume: Volume,
}

impl VolumeReader {
    pub fn open(
        options: &Options,
        shape: &ClusterShape,
        volume: Volume,
    ) -> Result<Self, DataError> {
        Ok(Self { store: open_store(options, shape, &volume.spec.provider)?, volume })
    }

    /// True if the volume and its locks are on an SSH host.
    pub const fn is_remote(&self) -> bool {
        self.store.is_remote()
    }

    pub fn report(&self) -> Result<VolumeReport, VolumeError> {
        self.store.report(&self.volume)
    }

    pub fn users(&self, slot: Option<&LogicalNodeId>) -> Result<Vec<VolumeUser>, VolumeError> {
        self.store.users(&self.volume, slot)
    }

    /// Reads an archive completely. [`VolumeError::Invalid`] says what is wrong with it.
    pub fn verify(
        &self,
        slot: Option<&LogicalNodeId>,
        archive: &ArchivePlace,
    ) -> Result<Contents, VolumeError> {
        self.store.verify_at(&self.volume, slot, archive)
    }

    /// Checks that an archive suits the volume, and that there is room for its restore.
    pub fn check_room(
        &self,
        slot: Option<&LogicalNodeId>,
        contents: &Contents,
    ) -> Result<(), VolumeError> {
        self.store.check_room(&self.volume, slot, contents)
    }

    /// False if `host` or that of the volume is too old to stream an archive.
    pub fn can_stream_from(&self, host: &str) -> Result<bool, VolumeError> {
        let hosts = self.store.hosts()?;
        Ok(hosts.streams_restores(self.volume.run, Some(host))?
            && hosts.streams_restores(self.volume.run, self.volume.spec.site.as_deref())?)
    }

    /// The snapshots that the volume's host keeps, each as `HOST:PATH`.
    pub fn snapshots_on_host(&self) -> Result<Vec<SavedCopy>, VolumeError> {
        if !self.is_remote() {
            return Ok(Vec::new());
        }
        self.store.snapshots_beside(&self.volume)
    }

    /// The file for a new snapshot, by default `snapshot-N`.
    pub fn new_snapshot(&self, name: Option<&str>) -> Result<PathBuf, VolumeError> {
        self.store.new_snapshot(&self.volume, name)
    }

    /// The newest scheduled backup in its directory. A restored journal may not know it.
    pub fn newest_backup(
        &self,
        base_dir: &Path,
        shape: &ClusterShape,
    ) -> Result<Option<DatedArchive>, DataError> {
        crate::archive::newest(&self.store, base_dir, shape, &self.volume.name)
    }

    /// Copies an archive from a host of the volume's provider.
    pub fn fetch(&self, host: &str, path: &Path, to: &NewArchive) -> Result<(), VolumeError> {
        self.store.hosts()?.fetch_archive(HostPath { run: self.volume.run, host, path }, to.file())
    }
}
