//! The first entry of an archive, which describes the rest.

use std::{
    io::{self, Read},
    time::UNIX_EPOCH,
};

use reconciler_model::{
    id::{ResourceName, Uuid},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use super::item::{BLOCK, Item, Kind};
use crate::backend::Volume;

const NAME: &str = "levelhead.json";
const FORMAT: u32 = 1;
/// The format of an archive with sparse files, which a reader of format 1 would get wrong.
pub(super) const SPARSE_FORMAT: u32 = 2;
/// The length of the entry with its header. It is fixed, so that it can be written last.
pub(super) const LENGTH: usize = 3 * BLOCK;

/// Describes a snapshot or a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are fields of the archive format")]
pub struct Manifest {
    /// The version of the archive format.
    pub format: u32,
    /// The run that it was made of.
    pub run: Uuid,
    /// The volume that it was made of.
    pub volume: ResourceName,
    /// When the copy began.
    pub created: Timestamp,
    /// True if no writer ran during the copy.
    pub writers_stopped: bool,
    /// True if a writer ran, and a second reading has shown that it changed nothing during the copy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unchanged: bool,
    /// True if the writers ran, and were paused for the end of the copy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub writers_paused: bool,
    /// True if it holds a directory for each slot.
    pub per_slot: bool,
    /// The number of regular files.
    pub files: u64,
    /// Their total length.
    pub bytes: u64,
    /// The SHA-256 of the archive after the manifest.
    pub sha256: String,
    /// True if the copy of some slot was lost, and so is not in the archive.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_slots: bool,
    /// The last release of the run whose migrations the data had had.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<u64>,
}

impl Manifest {
    /// The manifest of a copy that begins now.
    pub(crate) fn new(volume: &Volume, writers_stopped: bool, per_slot: bool) -> Self {
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        Self {
            format: FORMAT,
            run: volume.run,
            volume: volume.name.clone(),
            created: Timestamp::from_millis(u64::try_from(now).unwrap_or(u64::MAX)),
            writers_stopped,
            unchanged: !writers_stopped && !volume.may_change,
            writers_paused: false,
            per_slot,
            files: 0,
            bytes: 0,
            sha256: String::new(),
            lacks_slots: false,
            release: volume.release,
        }
    }

    /// True if all its files are known to be from one moment.
    pub const fn is_consistent(&self) -> bool {
        self.writers_stopped || self.writers_paused || self.unchanged
    }

    /// Adds an item to the counts.
    pub(crate) const fn count(&mut self, item: &Item) {
        if let Kind::File(size) = item.kind {
            self.files += 1;
            self.bytes = self.bytes.saturating_add(size);
        }
    }

    /// The tar entry, which is [`LENGTH`] bytes long.
    pub(super) fn entry(&self) -> io::Result<Vec<u8>> {
        let json = serde_json::to_string(self)?;
        let json = format!("{json:width$}\n", width = LENGTH - BLOCK - 1);
        let (kind, modified) = (Kind::File(json.len() as u64), self.created.as_millis() / 1_000);
        let mut header = Item { mode: 0o600, modified, ..Item::new(NAME.into(), kind) }.header();
        header.set_path(NAME)?;
        header.set_cksum();
        Ok([header.as_bytes(), json.as_bytes()].concat())
    }

    /// Reads the first entry of an archive.
    pub(crate) fn read(archive: &mut impl Read) -> io::Result<Self> {
        let invalid = |why: String| io::Error::new(io::ErrorKind::InvalidData, why);
        let mut entry = Vec::new();
        archive.take(LENGTH as u64).read_to_end(&mut entry)?;
        let json = entry.get(BLOCK..).filter(|_| entry.starts_with(NAME.as_bytes()));
        let why = "it was not written by `levelhead volume backup`, or was compressed afterwards";
        let json = json.ok_or_else(|| invalid(why.to_owned()))?;
        let manifest = serde_json::from_slice::<Self>(json).ok();
        match manifest {
            Some(Self { format, .. }) if format > SPARSE_FORMAT => {
                Err(invalid(format!("its format {format} needs a newer version of levelhead")))
            }
            Some(manifest) if manifest.entry()?[..BLOCK] == entry[..BLOCK] => Ok(manifest),
            Some(_) | None => Err(invalid("its manifest is damaged".to_owned())),
        }
    }
}
