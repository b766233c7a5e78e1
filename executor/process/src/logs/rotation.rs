//! Rotates, by copy and truncate, the logs of nodes that release 0.1 started, which write to their
//! files directly. The shim keeps all other logs within the limit, so this touches them only after
//! the limit was lowered.
//!
//! When a file exceeds the limit, its last lines move to `NAME.1` and it is truncated. Earlier
//! output is lost, and so is anything written between the copy and the truncation. Files are
//! checked at each listing. A file that may exceed the limit before the next listing is checked
//! every second, so a busy node loses little and an idle one costs nothing.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use executor_util::{
    mutex::locked,
    task::{self, spawn_blocking},
};

use crate::{
    error::Problem,
    lease::files::{LeaseDir, STREAMS},
};

/// The interval between checks of a busy file.
const PERIOD: Duration = Duration::from_secs(1);
/// The number of checks after which a file is reassessed.
const ROUNDS: u32 = 4;
/// A file is busy if it would grow by the limit within this many checks, roughly one listing
/// period.
const ROUNDS_TO_LISTING: u32 = 64;

/// Rotates log files one at a time, because concurrent rotations of a file would lose output.
#[derive(Debug)]
pub(crate) struct Rotation {
    cap: u64,
    one_at_a_time: Mutex<()>,
    busy: Mutex<Busy>,
}

#[derive(Debug, Default)]
struct Busy {
    files: BTreeMap<PathBuf, Growth>,
    /// True while the background task is running.
    watched: bool,
}

/// The growth of a file since it was last assessed.
#[derive(Clone, Copy, Debug, Default)]
struct Growth {
    len: u64,
    grown: u64,
    rounds: u32,
}

impl Rotation {
    pub(crate) fn new(cap: u64) -> Self {
        Self { cap, one_at_a_time: Mutex::new(()), busy: Mutex::default() }
    }

    /// Rotates the logs of a lease that exceed the limit, and marks them as busy.
    pub(crate) fn apply(self: &Arc<Self>, dir: &LeaseDir) -> Result<(), Problem> {
        let mut over = Vec::new();
        for name in STREAMS {
            let path = dir.file(name);
            if self.rotate(&path)?.is_some_and(|len| len > self.cap) {
                over.push(path);
            }
        }
        self.watch(over);
        Ok(())
    }

    fn watch(self: &Arc<Self>, files: Vec<PathBuf>) {
        let mut busy = locked(&self.busy);
        for file in files {
            busy.files.entry(file).or_default();
        }
        if !busy.files.is_empty() && !std::mem::replace(&mut busy.watched, true) {
            let rotation = Arc::clone(self);
            task::spawn(async move {
                let mut has_busy_files = true;
                while has_busy_files {
                    tokio::time::sleep(PERIOD).await;
                    let rotation = Arc::clone(&rotation);
                    let round = spawn_blocking(move || rotation.round());
                    has_busy_files = round.await.unwrap_or(false);
                }
            });
        }
    }

    /// Checks every busy file. Returns false once there are none.
    fn round(&self) -> bool {
        let files: Vec<(PathBuf, Growth)> =
            locked(&self.busy).files.iter().map(|(path, seen)| (path.clone(), *seen)).collect();
        for (path, seen) in files {
            let next = match self.rotate(&path) {
                Ok(len) => len.and_then(|len| self.assess(seen, len)),
                Err(problem) => {
                    tracing::warn!(problem = %problem.message(), "cannot rotate a node's output");
                    None
                }
            };
            let mut busy = locked(&self.busy);
            match next {
                Some(next) => drop(busy.files.insert(path, next)),
                None => drop(busy.files.remove(&path)),
            }
        }
        let mut busy = locked(&self.busy);
        busy.watched = !busy.files.is_empty();
        busy.watched
    }

    /// Updates the growth of a file that was `len` bytes long. `None` if it is no longer busy.
    fn assess(&self, seen: Growth, len: u64) -> Option<Growth> {
        let grown = seen.grown.saturating_add(len.saturating_sub(seen.len));
        // A file over the limit has just been truncated.
        let len = if len > self.cap { 0 } else { len };
        let rounds = seen.rounds.saturating_add(1);
        if rounds < ROUNDS {
            return Some(Growth { len, grown, rounds });
        }
        let until_listing = grown.saturating_mul(u64::from(ROUNDS_TO_LISTING / ROUNDS));
        (until_listing >= self.cap).then_some(Growth { len, ..Growth::default() })
    }

    /// Rotates a file if it exceeds the limit. Returns its previous length, or `None` if it does
    /// not exist.
    fn rotate(&self, path: &Path) -> Result<Option<u64>, Problem> {
        let Some(len) = length(path)? else { return Ok(None) };
        if len <= self.cap {
            return Ok(Some(len));
        }
        let _guard = locked(&self.one_at_a_time);
        if length(path)?.is_some_and(|len| len > self.cap) {
            executor_output::rotate::rotate(path, self.cap).map_err(Problem::io("rotate", path))?;
        }
        Ok(Some(len))
    }
}

/// The length of a regular file, or `None` if there is none.
fn length(path: &Path) -> Result<Option<u64>, Problem> {
    match fs::symlink_metadata(path) {
        Ok(facts) => Ok(Some(facts.len()).filter(|_| facts.is_file())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Problem::io("inspect", path)(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after_checks(rotation: &Rotation, grows_by: u64) -> Option<Growth> {
        let mut len = 0;
        let mut seen = Growth::default();
        for _ in 0..ROUNDS {
            len += grows_by;
            seen = rotation.assess(seen, len)?;
        }
        Some(seen)
    }

    #[test]
    fn only_busy_files_are_checked_often() {
        let rotation = Rotation::new(64_000);
        assert!(after_checks(&rotation, 1_000).is_some());
        assert!(after_checks(&rotation, 100_000).is_some(), "also one that is rotated each time");
        assert!(after_checks(&rotation, 900).is_none());
        assert!(after_checks(&rotation, 0).is_none());
    }
}
