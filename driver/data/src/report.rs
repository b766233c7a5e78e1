//! Converts between the types of the stores and those of the journal.

use std::{
    ffi::OsStr,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use executor_volume::NotKept;
use reconciler_core::run_record::{FilePath, LostProperty};
use serde::{Serialize, de::DeserializeOwned};

pub fn file_path(path: &Path) -> FilePath {
    FilePath(path.as_os_str().as_bytes().to_vec())
}

pub fn path_of(path: &FilePath) -> PathBuf {
    OsStr::from_bytes(&path.0).into()
}

pub(crate) fn lost_properties(not_kept: &[NotKept]) -> Vec<LostProperty> {
    not_kept.iter().filter_map(convert).collect()
}

pub fn not_kept(lost: &[LostProperty]) -> Vec<NotKept> {
    lost.iter().filter_map(convert).collect()
}

/// Both types have the same JSON. A newer driver may name a property that this program does not know.
fn convert<T: DeserializeOwned>(loss: &impl Serialize) -> Option<T> {
    let converted = serde_json::to_value(loss).and_then(serde_json::from_value);
    converted.inspect_err(|error| tracing::warn!(%error, "cannot report a lost property")).ok()
}
