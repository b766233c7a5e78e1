//! Reports of the files that nodes wrote into the directories of their releases.
#![allow(missing_docs, reason = "internal")]

use std::{cmp::Reverse, collections::BTreeMap, fmt, path::Path};

use serde::{Deserialize, Serialize};

/// The most paths that a report has, and the most that its text names.
const PATHS_MAX: usize = 100;
const NAMED_MAX: usize = 5;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Written {
    /// The files in the release that a node runs from.
    InUse(WrittenFiles),
    /// The size of those in all releases of a machine that no node runs from.
    LeftBehind { bytes: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReleaseContent {
    /// Nodes have written nothing, or still run.
    Code,
    WrittenFiles,
}

/// The bytes in each written file, or in each folder that has only such files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenFiles(BTreeMap<String, u64>);

impl WrittenFiles {
    pub fn insert(&mut self, path: String, bytes: u64) {
        if self.0.len() < PATHS_MAX || self.0.contains_key(&path) {
            *self.0.entry(path).or_default() += bytes;
        }
    }

    pub fn add(&mut self, other: Self) {
        for (path, bytes) in other.0 {
            self.insert(path, bytes);
        }
    }

    /// Those outside the `kept` paths.
    #[must_use]
    pub fn without(&self, kept: &[&str]) -> Self {
        let mut rest = self.clone();
        rest.0.retain(|path, _| !kept.iter().any(|kept| Path::new(path).starts_with(kept)));
        rest
    }

    pub fn largest(&self) -> Option<&str> {
        self.0.iter().max_by_key(|(_, bytes)| **bytes).map(|(path, _)| path.as_str())
    }
}

impl fmt::Display for WrittenFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut all: Vec<_> = self.0.iter().collect();
        all.sort_by_key(|(_, bytes)| Reverse(**bytes));
        for (position, (path, bytes)) in all.iter().take(NAMED_MAX).enumerate() {
            let separator = if position == 0 { "" } else { ", " };
            write!(f, "{separator}{} ({})", path.escape_debug(), byte_size(**bytes))?;
        }
        match all.len().saturating_sub(NAMED_MAX) {
            0 => Ok(()),
            rest => write!(f, " and {rest} more"),
        }
    }
}

/// A size for display, such as `1.5 MiB`.
pub fn byte_size(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let Some((shift, unit)) = units.into_iter().find(|(shift, _)| bytes >> shift > 0) else {
        return format!("{bytes} B");
    };
    let tenths = (u128::from(bytes) * 10) >> shift;
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}
