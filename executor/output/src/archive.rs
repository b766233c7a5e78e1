//! The output of a slot's previous attempts, kept after their leases are gone.
//!
//! Each attempt is a directory `.last.<slot>/<slot>.<ordinal>` in the provider's own directory.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

use reconciler_model::id::{AttemptOrdinal, LogicalNodeId};

/// The number of previous attempts whose output is kept.
const ATTEMPTS: usize = 3;
/// The start of the name of a slot's archive.
pub(super) const PREFIX: &str = ".last.";

/// The name of the file with the output of `boot.setup`.
pub const SETUP_LOG: &str = "setup.log";

/// The archived output of one slot.
#[derive(Debug)]
pub struct Archive {
    dir: PathBuf,
    slot: String,
}

impl Archive {
    pub fn new(state_dir: &Path, slot: &LogicalNodeId) -> Self {
        Self { dir: state_dir.join(format!("{PREFIX}{slot}")), slot: slot.to_string() }
    }

    /// Adds an attempt and drops the oldest ones. `fill` puts the files into the directory that it
    /// is given.
    ///
    /// The attempt appears complete or not at all. Adding it again replaces it.
    pub fn add(
        &self,
        ordinal: AttemptOrdinal,
        fill: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<()> {
        let attempt = self.dir.join(format!("{}.{ordinal}", self.slot));
        let staged = self.dir.join(format!(".new.{ordinal}"));
        remove(&staged)?;
        DirBuilder::new().mode(0o700).recursive(true).create(&staged)?;
        fill(&staged)?;
        remove(&attempt)?;
        let older = self.attempts();
        fs::rename(&staged, &attempt)?;
        older.iter().rev().skip(ATTEMPTS - 1).try_for_each(|dir| remove(dir))
    }

    /// Every output file, oldest attempt first.
    pub fn paths(&self) -> Vec<PathBuf> {
        self.attempts().iter().flat_map(|dir| logs_in(dir)).collect()
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Deletes the whole archive; succeeds if there is none.
    pub fn remove(&self) -> io::Result<()> {
        remove(&self.dir)
    }

    /// The directories of the attempts, oldest first.
    fn attempts(&self) -> Vec<PathBuf> {
        let numbered = |entry: fs::DirEntry| {
            let name = entry.file_name().into_string().ok()?;
            let ordinal: u64 = name.strip_prefix(&self.slot)?.strip_prefix('.')?.parse().ok()?;
            Some((ordinal, entry.path()))
        };
        let entries = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        let mut attempts: Vec<_> = entries.filter_map(numbered).collect();
        attempts.sort_unstable();
        attempts.into_iter().map(|(_, path)| path).collect()
    }
}

/// The output files in `dir`: standard output, standard error, then the others, each after its
/// rotated part.
fn logs_in(dir: &Path) -> Vec<PathBuf> {
    let keyed = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let stem = name.strip_suffix(".1").unwrap_or(&name).strip_suffix(".log")?.to_owned();
        let is_newer = name.len() == stem.len() + ".log".len();
        Some(((stem != "stdout", stem != "stderr", stem, is_newer), entry.path()))
    };
    let mut logs: Vec<_> =
        fs::read_dir(dir).into_iter().flatten().flatten().filter_map(keyed).collect();
    logs.sort_unstable();
    logs.into_iter().map(|(_, path)| path).collect()
}

pub(super) fn remove(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
