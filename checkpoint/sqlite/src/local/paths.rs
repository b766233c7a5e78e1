//! The location and layout of a run's state directory.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
};

use reconciler_model::id::{OperationId, ProviderName, RunName, Uuid};

/// Why the default state directory could not be determined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PathError {
    /// Neither `XDG_STATE_HOME` nor `HOME` is an absolute path.
    #[error("cannot find a state directory: set XDG_STATE_HOME or HOME to an absolute path")]
    NoHome,
}

/// The state directory of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatePaths {
    dir: PathBuf,
}

impl StatePaths {
    /// Uses `dir` as the state directory.
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self { dir: dir.into() }
    }

    /// The default directory for `run`: `$XDG_STATE_HOME/levelhead/<run>-<uuid>`, or the same under
    /// `$HOME/.local/state`.
    ///
    /// # Errors
    ///
    /// Fails if neither variable holds an absolute path.
    pub fn of_run(run: &RunName, uuid: Uuid) -> Result<Self, PathError> {
        Self::of_run_in(|name| env::var_os(name), run, uuid)
    }

    /// Like [`of_run`](Self::of_run), using `variable` to look up environment variables.
    ///
    /// # Errors
    ///
    /// Fails if neither variable holds an absolute path.
    pub fn of_run_in(
        variable: impl Fn(&str) -> Option<OsString>,
        run: &RunName,
        uuid: Uuid,
    ) -> Result<Self, PathError> {
        let start: String = uuid.to_string().chars().take(8).collect();
        Ok(Self::new(Self::home_in(variable)?.join(format!("{run}-{start}"))))
    }

    /// The default parent directory of all runs.
    ///
    /// # Errors
    ///
    /// Fails if neither variable holds an absolute path.
    pub fn home() -> Result<PathBuf, PathError> {
        Self::home_in(|name| env::var_os(name))
    }

    fn home_in(variable: impl Fn(&str) -> Option<OsString>) -> Result<PathBuf, PathError> {
        // The XDG rule: a relative path counts as not set.
        let absolute = |name| variable(name).map(PathBuf::from).filter(|path| path.is_absolute());
        let home = absolute("XDG_STATE_HOME")
            .or_else(|| absolute("HOME").map(|home| home.join(".local/state")));
        Ok(home.ok_or(PathError::NoHome)?.join("levelhead"))
    }

    /// The directory itself.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The journal's database.
    pub fn journal(&self) -> PathBuf {
        self.dir.join("journal.db")
    }

    /// A replacement journal. It is the run's journal as soon as it exists, and the next owner
    /// renames it to [`journal`](Self::journal).
    pub fn next_journal(&self) -> PathBuf {
        self.dir.join("journal.db.next")
    }

    /// The file that is currently the journal, if any.
    pub(crate) fn current_journal(&self) -> Option<PathBuf> {
        // The replacement may be renamed between two checks, so check both names twice.
        let names = [self.next_journal(), self.journal(), self.next_journal(), self.journal()];
        names.into_iter().find(|name| name.exists())
    }

    /// The credentials with which agents and drivers authenticate each other.
    pub fn agents(&self) -> PathBuf {
        self.dir.join("agents.json")
    }

    /// The directory for journals that were replaced.
    pub fn quarantine(&self) -> PathBuf {
        self.dir.join("quarantine")
    }

    /// The directory for the backups made before a compaction.
    pub fn backups(&self) -> PathBuf {
        self.dir.join("backups")
    }

    /// The receipts of support bundles.
    pub fn receipts(&self) -> PathBuf {
        self.dir().join("support")
    }

    /// The file that a driver keeps locked while it runs.
    pub fn lock(&self) -> PathBuf {
        self.dir.join("lock")
    }

    /// The directory of operation lock files.
    pub fn operation_locks(&self) -> PathBuf {
        self.dir.join("operations")
    }

    /// The lock of one operation.
    pub(crate) fn operation_lock(&self, operation: OperationId) -> PathBuf {
        self.operation_locks().join(format!("{operation}.lock"))
    }

    /// The control socket.
    pub fn socket(&self) -> PathBuf {
        self.dir.join("control.sock")
    }

    /// The directory of log files.
    pub fn logs(&self) -> PathBuf {
        self.dir.join("logs")
    }

    /// The parent of the services' directories.
    pub fn services(&self) -> PathBuf {
        self.dir.join("services")
    }

    /// The parent of the providers' directories.
    pub fn providers(&self) -> PathBuf {
        self.dir.join("providers")
    }

    /// A provider's own directory.
    pub fn provider(&self, provider: &ProviderName) -> PathBuf {
        self.providers().join(provider.as_str())
    }
}

/// The suffix of the write-ahead log.
pub(crate) const WAL: &str = "-wal";
/// The suffix of the shared-memory index.
pub(crate) const SHM: &str = "-shm";

/// Appends `suffix` to the file name of `path`.
pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.to_owned().into_os_string();
    name.push(suffix);
    name.into()
}
