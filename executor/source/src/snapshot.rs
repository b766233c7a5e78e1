//! The list of a snapshot's entries, with the hash of each file.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    io,
    os::unix::ffi::OsStrExt as _,
    path::{Component, Path},
};

use executor_util::boot_files;
use reconciler_model::{desired::NodeSpec, release::FileCounts, tree::CollectTree as _};
use serde::{Deserialize, Serialize};

use crate::files::short_hash;

/// The id of the snapshot that nodes with `spec` run from.
pub fn id_of(spec: &NodeSpec) -> Option<String> {
    spec.source().map_or_else(|| boot_files::bundle_id(spec), |source| source.snapshot)
}

/// Its JSON is stored, and gives the id that is part of a revision. That form must not change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// A directory comes before its entries.
    pub(crate) entries: Vec<(Name, Entry)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Entry {
    Dir { mode: u32 },
    File { mode: u32, size: u64, hash: String },
    Link { target: Name },
}

/// A path, which need not be UTF-8.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Name {
    Text(String),
    Bytes(Vec<u8>),
}

impl Name {
    pub(crate) fn of(path: &Path) -> Self {
        let bytes = || Self::Bytes(path.as_os_str().as_bytes().to_vec());
        path.to_str().map_or_else(bytes, |text| Self::Text(text.to_owned()))
    }

    pub(crate) fn path(&self) -> &Path {
        match self {
            Self::Text(text) => Path::new(text),
            Self::Bytes(bytes) => Path::new(OsStr::from_bytes(bytes)),
        }
    }
}

/// It counts instead of stopping early, since a branch on each random digit is slow.
fn is_hash(text: &str) -> bool {
    text.len() == 64 && text.bytes().filter(u8::is_ascii_hexdigit).count() == 64
}

impl Snapshot {
    pub fn id(&self) -> String {
        short_hash(self.encode())
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// Refuses an entry that would be read or written outside its directory.
    pub(crate) fn decode(bytes: &[u8]) -> io::Result<Self> {
        let snapshot: Self = serde_json::from_slice(bytes)?;
        let is_sound = |(name, entry): &(Name, Entry)| {
            name.path().components().all(|part| matches!(part, Component::Normal(_)))
                && !matches!(entry, Entry::File { hash, .. } if !is_hash(hash))
        };
        if snapshot.entries.iter().all(is_sound) {
            return Ok(snapshot);
        }
        Err(io::Error::new(io::ErrorKind::InvalidData, "the list of a snapshot is damaged"))
    }

    /// True if it has the file or the folder `path`.
    pub fn has(&self, path: &str) -> bool {
        path == "." || self.entries.iter().any(|(name, _)| name.path().starts_with(path))
    }

    /// The part with the files and the folders `paths`.
    #[must_use]
    pub fn only(mut self, paths: &[String]) -> Self {
        self.entries.retain(|(name, _)| {
            paths.iter().any(|path| path == "." || name.path().starts_with(path))
        });
        self
    }

    /// The hash and the size of each file.
    pub(crate) fn files(&self) -> impl Iterator<Item = (&str, u64)> {
        self.entries.iter().filter_map(|(_, entry)| {
            let Entry::File { hash, size, .. } = entry else { return None };
            Some((hash.as_str(), *size))
        })
    }

    /// Counts the files that differ from those of `earlier`.
    pub fn changes_since(&self, earlier: &Self) -> FileCounts {
        let mut old: BTreeMap<_, _> = earlier.entries.iter().map(|(a, b)| (a, b)).collect_tree();
        let mut counts = FileCounts::default();
        for (name, entry) in &self.entries {
            match old.remove(name) {
                None => counts.added += 1,
                Some(before) => counts.changed += usize::from(before != entry),
            }
        }
        FileCounts { removed: old.len(), ..counts }
    }
}
