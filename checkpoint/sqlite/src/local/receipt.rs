//! The receipts of support bundles, which record exactly which files were made.

use std::{
    fs::{self, Metadata},
    os::unix::fs::MetadataExt as _,
    path::PathBuf,
};

use reconciler_model::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::paths::StatePaths;

/// The identity of a support bundle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Receipt {
    /// The absolute path, with the links in its directory resolved.
    pub path: String,
    /// The size of the file.
    pub bytes: u64,
    /// The SHA-256 of its content.
    pub sha256: String,
    /// When it was made.
    #[serde(default)]
    pub created: Timestamp,
    device: u64,
    inode: u64,
}

impl Receipt {
    /// Describes `file`, which is or will be at `path`.
    pub fn new(path: String, file: &Metadata, sha256: String, created: Timestamp) -> Self {
        Self { path, bytes: file.len(), sha256, created, device: file.dev(), inode: file.ino() }
    }

    /// The readable receipts of a run, oldest first. Their bundles may be gone.
    pub fn all(paths: &StatePaths) -> Vec<Self> {
        let read = |entry: fs::DirEntry| serde_json::from_slice(&fs::read(entry.path()).ok()?).ok();
        let entries = fs::read_dir(paths.receipts()).into_iter().flatten().flatten();
        let mut all: Vec<Self> = entries.filter_map(read).collect();
        all.sort_by_key(|it| it.created);
        all
    }

    /// The file in which the receipt is stored.
    pub fn location(&self, paths: &StatePaths) -> PathBuf {
        paths.receipts().join(format!("{}.json", self.sha256))
    }

    /// True if `file` has the bundle's inode. Its content may have changed.
    pub fn is_for(&self, file: &Metadata) -> bool {
        file.is_file() && (file.dev(), file.ino()) == (self.device, self.inode)
    }
}
