//! Archives that arrive from another machine.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
};

use executor_os::files::NewFile;
use serde::{Deserialize, Serialize};

use super::{
    archive::{manifest::Manifest, read::Archive},
    error::{VolumeError, cannot, if_found},
    losses::NotKept,
    snapshots::SavedCopy,
};

/// The end of an archive that was sent.
pub struct Streamed {
    /// The bytes that belong at its start. Empty if they were sent in their place.
    pub header: Vec<u8>,
    pub not_kept: Vec<NotKept>,
}

/// An archive that gets its name once it is complete and verified.
pub struct NewArchive {
    new: NewFile,
    target: PathBuf,
}

impl NewArchive {
    pub fn create(target: &Path) -> Result<Self, VolumeError> {
        if target.symlink_metadata().is_ok() {
            return Err(VolumeError::Invalid(format!("{} already exists", target.display())));
        }
        let new = NewFile::beside(target).map_err(cannot("create", target))?;
        Ok(Self { new, target: target.to_owned() })
    }

    pub const fn file(&self) -> &File {
        &self.new.file
    }

    /// A path to the content, for as long as this lives.
    pub fn temporary_path(&self) -> PathBuf {
        self.new.temporary_path()
    }

    pub fn publish(self, cancelled: &AtomicBool) -> Result<SavedCopy, VolumeError> {
        self.file().sync_all()?;
        let manifest = Archive::open(&self.temporary_path(), cancelled)?.manifest;
        self.new.publish(&self.target).map_err(cannot("write", &self.target))?;
        Ok(SavedCopy::new(self.target, Some(manifest)))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ArchiveInfo {
    pub path: String,
    pub bytes: u64,
    pub lacks_slots: bool,
    pub is_empty: bool,
}

impl ArchiveInfo {
    /// `None` unless `path` is a regular file.
    pub fn of(path: &Path) -> io::Result<Option<Self>> {
        let Some(found) = if_found(path.symlink_metadata())?.filter(std::fs::Metadata::is_file)
        else {
            return Ok(None);
        };
        let manifest = Manifest::read(&mut File::open(path)?);
        Ok(Some(Self {
            path: path.to_string_lossy().into_owned(),
            bytes: found.len(),
            lacks_slots: manifest.as_ref().is_ok_and(|manifest| manifest.lacks_slots),
            is_empty: manifest.is_ok_and(|manifest| manifest.files == 0),
        }))
    }
}
