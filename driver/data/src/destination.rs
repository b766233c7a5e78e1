//! The machine that keeps the archives of a scheduled backup. All calls block.

use std::{fs, path::Path};

use executor_plugin::permit::Permit;
use executor_volume::{
    ArchiveInfo, HostPath, Volume, VolumeError, VolumeStore, create_private_dir,
};
use reconciler_core::{backup, desired::BackupFile, run_record::Reversion};

use crate::error::DataError;

#[derive(Clone)]
pub(crate) struct Destination {
    pub(crate) volume: Volume,
    pub(crate) store: VolumeStore,
    /// `None` for the driver's machine.
    pub(crate) host: Option<String>,
}

impl Destination {
    pub(crate) fn save(&self, path: &Path) -> Result<(), DataError> {
        if let Some(target) = self.on_host(path) {
            return Ok(self.store.hosts()?.save_on_host(
                &self.volume,
                target,
                &self.store.signals,
            )?);
        }
        let made = path.parent().map_or(Ok(()), create_private_dir);
        made.map_err(|source| DataError::Write { path: path.to_owned(), source })?;
        self.store.save(&self.volume, None, path)?;
        Ok(())
    }

    pub(crate) fn find(&self, path: &Path) -> Result<Option<ArchiveInfo>, VolumeError> {
        match self.on_host(path) {
            Some(at) => self.store.hosts()?.find_archive(at),
            None => Ok(ArchiveInfo::of(path)?),
        }
    }

    /// True if the volume is on an SSH host that is this destination.
    pub(crate) fn is_host_of_volume(&self) -> bool {
        if self.host.is_some() {
            return self.host == self.volume.spec.site;
        }
        self.store.hosts().is_ok_and(|hosts| hosts.is_here(&self.volume))
    }

    /// Deletes those of `archives` that are beyond `keep`. A file that is gone or has been changed
    /// is forgotten first, and so does not count. One that cannot be inspected stays, and does not count either.
    pub(crate) fn prune(
        &self,
        permit: &Permit,
        archives: &mut Vec<BackupFile>,
        keep: u32,
        reversion: Option<&Reversion>,
    ) -> Result<(), DataError> {
        let mut intact = Vec::new();
        let mut result = Ok(());
        for archive in archives.clone() {
            match self.find(Path::new(&archive.path)) {
                Ok(Some(found)) if found.bytes == archive.bytes => intact.push(archive),
                Ok(_) => archives.retain(|other| other.path != archive.path),
                Err(source) => result = Err(DataError::Inspect { path: archive.path, source }),
            }
        }

        for BackupFile { path, .. } in backup::expired(&intact, keep, reversion) {
            permit.check()?;
            self.delete(Path::new(&path))
                .map_err(|source| DataError::Delete { path: path.clone(), source })?;
            archives.retain(|archive| archive.path != path);
        }
        result
    }

    fn delete(&self, path: &Path) -> Result<(), VolumeError> {
        match self.on_host(path) {
            Some(at) => self.store.hosts()?.delete_archive(at),
            None => Ok(fs::remove_file(path)?),
        }
    }

    fn on_host<'a>(&'a self, path: &'a Path) -> Option<HostPath<'a>> {
        Some(HostPath { run: self.volume.run, host: self.host.as_ref()?, path })
    }
}
