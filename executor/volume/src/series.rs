//! Finds the newest archive of a scheduled backup in its directory, without the journal.

use std::{fs, io, path::Path};

use reconciler_model::{
    id::{ResourceName, Uuid},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use crate::{error::if_found, snapshots::SavedCopy};

/// The archives that one schedule writes. Other runs and volumes may share their directory.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Series {
    /// The part of each file name before the time.
    pub prefix: String,
    pub run: Uuid,
    pub volume: ResourceName,
    /// True if an archive counts only when its writers were stopped.
    pub needs_stop: bool,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatedArchive {
    pub created: Timestamp,
    pub path: String,
    /// If this archive has no files: the newest one that has some.
    #[serde(default)]
    pub last_with_files: Option<String>,
}

impl Series {
    pub fn newest_in(&self, dir: &Path) -> io::Result<Option<DatedArchive>> {
        let mut newest = None;
        let mut with_files = None;
        for entry in if_found(fs::read_dir(dir))?.into_iter().flatten() {
            let path = entry?.path();
            let name = path.file_name().unwrap_or_default().as_encoded_bytes();
            if !name.starts_with(self.prefix.as_bytes()) || !name.ends_with(b"Z.tar") {
                continue;
            }
            let copy = SavedCopy::read(path);
            if let Some(manifest) = copy.manifest
                && !manifest.lacks_slots
                && manifest.run == self.run
                && manifest.volume == self.volume
                && (manifest.writers_stopped || !self.needs_stop)
            {
                let path = copy.path.to_string_lossy().into_owned();
                if manifest.files > 0 {
                    with_files = with_files.max(Some((manifest.created, path.clone())));
                }
                newest = newest.max(Some((manifest.created, path)));
            }
        }
        let Some((created, path)) = newest else { return Ok(None) };
        let last_with_files = with_files.map(|(_, other)| other).filter(|other| *other != path);
        Ok(Some(DatedArchive { created, path, last_with_files }))
    }
}
