//! Remembers the machines that failed to boot, so that they are not rented again for a day.
//!
//! Each has a file that is named after its id and holds the reason.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use executor_plugin::atomic_file::write_state;

const AVOID_FOR: Duration = Duration::from_hours(24);

#[derive(Debug)]
pub(super) struct Avoided(PathBuf);

impl Avoided {
    pub(super) fn new(state_dir: &Path) -> Self {
        Self(state_dir.join("avoided"))
    }

    pub(super) fn add(&self, machine: u64, why: &str) {
        if let Err(error) = write_state(&self.0.join(machine.to_string()), why.as_bytes()) {
            tracing::warn!(machine, %error, "cannot record a machine that failed to boot");
        }
    }

    /// The machines to avoid at present, with the reasons.
    pub(super) fn read(&self) -> BTreeMap<u64, String> {
        let recent = |entry: fs::DirEntry| {
            let age = entry.metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default();
            let machine = entry.file_name().to_str()?.parse().ok().filter(|_| age < AVOID_FOR)?;
            Some((machine, fs::read_to_string(entry.path()).ok()?))
        };
        fs::read_dir(&self.0).into_iter().flatten().flatten().filter_map(recent).collect()
    }
}
