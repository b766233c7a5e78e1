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
    /// True if an archive counts only when its files are from one moment.
    pub needs_stop: bool,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatedArchive {
    pub created: Timestamp,
    pub path: String,
    /// If this archive has no files: the newest one that has some.
    #[serde(default)]
    pub last_with_files: Option<String>,
    /// All archives that have files, the newest first.
    #[serde(default)]
    pub with_files: Vec<String>,
}

/// The length of the end of a file name, such as `20270131T030000Z.tar`.
const TIME_LENGTH: usize = 20;

impl Series {
    pub fn newest_in(&self, dir: &Path) -> io::Result<Option<DatedArchive>> {
        let mut newest = None;
        let mut with_files = Vec::new();
        let mut unreadable = None;
        for entry in if_found(fs::read_dir(dir))?.into_iter().flatten() {
            let path = entry?.path();
            let name = path.file_name().unwrap_or_default().as_encoded_bytes();
            let time = name.strip_prefix(self.prefix.as_bytes()).unwrap_or_default();
            if time.len() != TIME_LENGTH || !time.ends_with(b"Z.tar") {
                continue;
            }

            let copy = SavedCopy::read(path);
            let path = copy.path.to_string_lossy().into_owned();
            let Some(manifest) = copy.manifest else {
                unreadable = unreadable.max(Some(path));
                continue;
            };
            if !manifest.lacks_slots
                && manifest.run == self.run
                && manifest.volume == self.volume
                && (manifest.is_consistent() || !self.needs_stop)
            {
                if manifest.files > 0 {
                    with_files.push((manifest.created, path.clone()));
                }
                newest = newest.max(Some((manifest.created, path)));
            }
        }

        with_files.sort();
        let with_files: Vec<_> = with_files.into_iter().rev().map(|(_, path)| path).collect();
        let (created, path) = newest.unwrap_or_default();

        // Passing over a later archive would restore older data than the user expects.
        if let Some(path) = unreadable.filter(|damaged| *damaged > path) {
            return Ok(Some(DatedArchive { created, path, last_with_files: None, with_files }));
        }
        if path.is_empty() {
            return Ok(None);
        }

        let last_with_files = with_files.first().filter(|other| **other != path).cloned();
        Ok(Some(DatedArchive { created, path, last_with_files, with_files }))
    }
}
