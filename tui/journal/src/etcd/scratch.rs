//! A temporary state directory inside the run's own.

use std::{
    fs,
    path::{Path, PathBuf},
};

use checkpoint::local::{make_dir, paths::StatePaths};
use driver_event_loop::providers::StartError;
use tui_session::output::exit::Failure;

const PREFIX: &str = "scratch-";

/// It is removed on drop.
pub(crate) struct Scratch(PathBuf);

impl Scratch {
    /// Also removes those of commands that were killed.
    pub(crate) fn new(paths: &StatePaths) -> Result<Self, Failure> {
        let own = std::process::id();
        for entry in paths.dir().read_dir().into_iter().flatten().flatten() {
            let name = entry.file_name();
            let pid = name.to_str().and_then(|it| it.strip_prefix(PREFIX)?.parse::<u32>().ok());
            if pid.is_some_and(|pid| pid == own || !executor_os::process_exists(pid)) {
                drop(Self(entry.path()));
            }
        }
        let dir = paths.dir().join(format!("{PREFIX}{own}"));
        make_dir(paths.dir()).and_then(|()| make_dir(&dir)).map_err(StartError::Journal)?;
        Ok(Self(dir))
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.0
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // The next command tries again.
        fs::remove_dir_all(&self.0).unwrap_or_default();
    }
}
