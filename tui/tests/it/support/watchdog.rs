//! Cleans up runs when the test binary is terminated by a signal. No destructors run in that case,
//! and nodes are designed to outlive their driver.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, Once, PoisonError},
    thread,
};

use rustix::process::{Pid, Signal, kill_process};
use signal_hook::{
    consts::{SIGHUP, SIGINT, SIGTERM},
    iterator::Signals,
    low_level::emulate_default_handler,
};

use super::processes::kill_all;

/// The state directory of each active run, by UUID.
static RUNS: Mutex<BTreeMap<String, PathBuf>> = Mutex::new(BTreeMap::new());

fn runs() -> MutexGuard<'static, BTreeMap<String, PathBuf>> {
    RUNS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Registers a run for cleanup until it is released.
pub(crate) fn register(uuid: &str, state: &Path) {
    static LISTENING: Once = Once::new();
    LISTENING.call_once(|| {
        let mut signals = Signals::new([SIGHUP, SIGINT, SIGTERM]).unwrap();
        thread::spawn(move || {
            if let Some(signal) = signals.forever().next() {
                runs().iter().for_each(|(uuid, state)| end(uuid, state));
                emulate_default_handler(signal).unwrap();
            }
        });
    });
    runs().insert(uuid.to_owned(), state.to_owned());
}

/// Unregisters a run that has been cleaned up.
pub(crate) fn release(uuid: &str) {
    runs().remove(uuid);
}

/// Kills the drivers first, so that they restart nothing, and then the nodes.
fn end(uuid: &str, state: &Path) {
    for pid in drivers(state).into_iter().filter_map(Pid::from_raw) {
        // The driver may already have exited.
        kill_process(pid, Signal::KILL).unwrap_or_default();
    }
    kill_all(uuid);
}

/// The processes that were given the state directory on their command line.
fn drivers(state: &Path) -> Vec<i32> {
    let state = state.display().to_string();
    let named = |pid: &i32| {
        let words = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        words.split(|byte| *byte == 0).any(|word| word == state.as_bytes())
    };
    let all = fs::read_dir("/proc").unwrap();
    all.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).filter(named).collect()
}
