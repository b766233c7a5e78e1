//! The access of a front end to a volume. All calls block.

use std::path::{Path, PathBuf};

use driver_controller::options::Options;
use executor_volume::{
    DatedArchive, HostPath, Manifest, NewArchive, Volume, VolumeError, VolumeReport, VolumeStore,
    VolumeUser,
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

    /// Reads an archive completely, and checks that it fits the volume.
    pub fn verify(
        &self,
        slot: Option<&LogicalNodeId>,
        archive: &Path,
    ) -> Result<Manifest, VolumeError> {
        self.store.verify(&self.volume, slot, archive)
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
