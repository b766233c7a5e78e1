//! Deletes the directories of destroyed leases in the background.
//!
//! A lease is gone as soon as its directory is renamed. Deleting the files can take much longer, so
//! that happens shortly afterwards, or when the provider is closed. If the driver dies first, the
//! next listing cleans up.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use executor_util::{
    mutex::locked,
    task::{self, spawn_blocking},
};

use crate::error::Problem;

/// The delay before deletion, which leaves the CPU to the node's replacement.
const PAUSE: Duration = Duration::from_millis(200);

/// The most pauses before a sweep, while more leases keep being destroyed.
const PAUSES_MAX: usize = 15;

/// The directories that are waiting to be deleted.
#[derive(Debug, Default)]
pub(crate) struct Sweeper(Mutex<Queue>);

#[derive(Debug, Default)]
struct Queue {
    waiting: Vec<PathBuf>,
    /// True while a sweep is scheduled.
    scheduled: bool,
}

impl Sweeper {
    /// Queues a directory that is no longer in use. Must be called within the runtime.
    pub(crate) fn enqueue(self: &Arc<Self>, path: PathBuf) {
        let mut queue = locked(&self.0);
        queue.waiting.push(path);
        if !std::mem::replace(&mut queue.scheduled, true) {
            let sweeper = Arc::clone(self);
            task::spawn(async move {
                sweeper.wait_for_lull().await;
                drop(spawn_blocking(move || sweeper.sweep()));
            });
        }
    }

    async fn wait_for_lull(&self) {
        let queued = || locked(&self.0).waiting.len();
        for _ in 0..PAUSES_MAX {
            let before = queued();
            tokio::time::sleep(PAUSE).await;
            if queued() <= before {
                return;
            }
        }
    }

    /// Deletes all queued directories. Several threads may call this at once.
    pub(crate) fn sweep(&self) {
        while let Some(path) = self.next() {
            if let Err(problem) = remove_tree(&path) {
                tracing::warn!(problem = %problem.message(), "cannot remove the directory of a destroyed lease");
            }
        }
    }

    fn next(&self) -> Option<PathBuf> {
        let mut queue = locked(&self.0);
        let path = queue.waiting.pop();
        queue.scheduled = path.is_some();
        path
    }
}

/// Deletes a directory tree. Succeeds if it does not exist.
pub(crate) fn remove_tree(path: &Path) -> Result<(), Problem> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Problem::io("remove", path)(error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}
