//! Keeps a file that a node writes from restarting that node for ever.
//!
//! The system does not say who wrote a file, so this goes by the file's behaviour:
//!
//! 1. A file that is written again with the same content has not changed.
//! 2. A file that changes equally long after each of several reloads is suspect. Its reload waits until
//!    it has been left alone for a while, so a file that a node writes all the time never causes one.
//! 3. If it twice stays unchanged during that wait, and changes after the reload, a start writes it. It is
//!    then ignored, until it changes at a time when nothing has started.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use crate::index::Paths;

/// The number of changes in step with the reloads that make a file suspect.
const STEPS_SUSPECT: u32 = 3;
/// The same for source code, which a script or an agent may well save after each reload.
const STEPS_SUSPECT_SOURCE: u32 = 50;
/// The number of quiet waits that prove it.
const WAITS_PROOF: u32 = 2;
/// A change that comes later than this after a reload has another cause.
pub(crate) const LAG_MAX: Duration = Duration::from_mins(1);
/// Larger files are not compared.
const HASHED_BYTES_MAX: u64 = 4 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Reload,
    /// Nothing has to be done or said.
    Skip,
    /// Its reload now waits.
    Suspect,
    /// It is now ignored.
    Generated,
}

#[derive(Default)]
struct History {
    content: Option<blake3::Hash>,
    /// The time from the last reload to its last change.
    lag: Duration,
    steps: u32,
    is_source: bool,
    quiet_waits: u32,
    /// The end of the wait of its reload.
    due: Option<Instant>,
}

impl History {
    fn wait(&self) -> Duration {
        self.lag * 2 + Duration::from_secs(2)
    }
}

#[derive(Default)]
pub struct Loops {
    files: BTreeMap<PathBuf, History>,
    last_reload: Option<Instant>,
}

fn content_of(file: &Path) -> Option<blake3::Hash> {
    if file.metadata().ok()?.len() > HASHED_BYTES_MAX {
        return None;
    }
    // A file that has just been deleted has no content.
    Some(blake3::hash(&fs::read(file).ok()?))
}

impl Loops {
    pub const fn note_reload(&mut self, now: Instant) {
        self.last_reload = Some(now);
    }

    /// Judges a change of `file`. `is_source` is asked only if the file is in step with the reloads.
    pub fn judge(
        &mut self,
        file: &Path,
        now: Instant,
        is_source: impl FnOnce() -> bool,
    ) -> Verdict {
        let lag = self.last_reload.map_or(Duration::MAX, |at| now.duration_since(at));
        let history = self.files.entry(file.to_owned()).or_default();
        let before = std::mem::replace(&mut history.content, content_of(file));
        if before.is_some() && before == history.content && lag < LAG_MAX {
            return Verdict::Skip;
        }
        if history.due.is_some() {
            history.due = Some(now + history.wait());
            history.quiet_waits = 0;
            return Verdict::Skip;
        }
        if history.quiet_waits > WAITS_PROOF && lag < history.wait() {
            return Verdict::Skip;
        }
        let tolerance = history.lag / 3 + Duration::from_millis(500);
        if lag >= LAG_MAX || lag.abs_diff(history.lag) > tolerance {
            history.steps = 0;
            history.quiet_waits = 0;
        }
        history.lag = lag.min(LAG_MAX);
        history.steps += 1;
        if history.steps == STEPS_SUSPECT + 1 && !history.is_source {
            history.is_source = is_source();
        }
        let steps_suspect = if history.is_source { STEPS_SUSPECT_SOURCE } else { STEPS_SUSPECT };
        if history.steps <= steps_suspect {
            return Verdict::Reload;
        }
        history.quiet_waits += 1;
        if history.quiet_waits > WAITS_PROOF {
            return Verdict::Generated;
        }
        history.due = Some(now + history.wait());
        if history.steps == steps_suspect + 1 { Verdict::Suspect } else { Verdict::Skip }
    }

    /// The suspect files whose wait is over.
    pub fn take_due(&mut self, now: Instant) -> Paths {
        let mut due = Paths::new();
        for (file, history) in &mut self.files {
            if history.due.take_if(|at| *at <= now).is_some() {
                due.insert(file.clone());
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays ten minutes in tenths of a second. `writes` gets the time and the time since the last reload,
    /// and returns the new content. Returns the times of the reloads.
    fn play(is_source: bool, mut writes: impl FnMut(u32, u32) -> Option<String>) -> Vec<u32> {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("file.py");
        let start = Instant::now();
        let mut loops = Loops::default();
        let mut reloads = vec![0];
        loops.note_reload(start);
        for tenth in 1..6_000 {
            let now = start + Duration::from_millis(100) * tenth;
            let mut is_due = !loops.take_due(now).is_empty();
            if let Some(content) = writes(tenth, tenth - reloads.last().unwrap()) {
                fs::write(&file, content).unwrap();
                is_due |= loops.judge(&file, now, || is_source) == Verdict::Reload;
            }
            if is_due {
                loops.note_reload(now);
                reloads.push(tenth);
            }
        }
        reloads.split_off(1)
    }

    #[test]
    fn files_that_nodes_write_stop_causing_reloads() {
        assert_eq!(play(false, |_, since| (since == 3).then(String::new)).len(), 1);
        for lag in [1, 20, 150] {
            assert_eq!(
                play(false, |now, since| (since == lag).then(|| now.to_string())).len(),
                5,
                "{lag}"
            );
            assert_eq!(
                play(false, |now, since| (since % lag == 0).then(|| now.to_string())).len(),
                3,
                "{lag}"
            );
        }
    }

    #[test]
    fn the_last_save_of_a_person_is_loaded() {
        for period in [5, 20, 100] {
            let reloads =
                play(false, |now, _| (now % period == 0 && now <= 1_000).then(|| now.to_string()));
            assert!(*reloads.last().unwrap() >= 1_000, "{period}: {reloads:?}");
        }
        assert_eq!(play(true, |now, since| (since == 5).then(|| now.to_string())).len(), 52);
        let edited =
            play(false, |now, since| (since == 3 || now == 3_000).then(|| now.to_string()));
        assert!(edited.contains(&3_000), "{edited:?}");
    }
}
