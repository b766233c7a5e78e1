//! Identifies a process by its id, its start time and the boot id, because process ids are reused.

use std::{collections::BTreeMap, io, path::PathBuf, sync::OnceLock};

use reconciler_model::{effect::HandleFacts, observed::ProviderMetadata};
use rustix::process::Pid;
use serde::{Deserialize, Serialize};

use crate::table::stat;

/// A failure to read the state of a process.
#[derive(Debug, thiserror::Error)]
pub enum ProcError {
    #[error("cannot {action} {path}")]
    Io {
        action: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("{0} is corrupt")]
    Corrupt(PathBuf),
    #[error("the process vanished as it was started")]
    Vanished,
}

/// Keeps the error number, which is all that the shim reports.
impl From<ProcError> for io::Error {
    fn from(error: ProcError) -> Self {
        if let ProcError::Io { source, .. } = error { source } else { Self::other(error) }
    }
}

impl ProcError {
    /// True if the error is a permission error.
    pub fn is_denied(&self) -> bool {
        matches!(self, Self::Io { source, .. } if source.kind() == io::ErrorKind::PermissionDenied)
    }

    pub(crate) fn io(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }
}

/// Identifies a process uniquely, even if its id is reused.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    pub pid: i32,
    /// On Linux, the clock ticks between boot and the start of the process.
    pub start: u64,
    pub boot: String,
}

impl Process {
    /// The process id, unless the record holds an invalid one.
    pub fn pid(&self) -> Option<Pid> {
        Pid::from_raw(self.pid.max(0))
    }

    /// The identity as the facts of a handle.
    pub fn facts(&self) -> HandleFacts {
        BTreeMap::from([
            ("pid".to_owned(), self.pid.to_string()),
            ("start".to_owned(), self.start.to_string()),
            ("boot".to_owned(), self.boot.clone()),
        ])
    }

    /// The metadata of a workload whose session was not recorded.
    pub fn handle(&self) -> ProviderMetadata {
        ProviderMetadata::new(self.facts())
    }

    /// The inverse of [`Self::handle`].
    pub fn from_handle(handle: &ProviderMetadata) -> Option<Self> {
        let pid = handle.get("pid")?.parse().ok()?;
        let start = handle.get("start")?.parse().ok()?;
        Some(Self { pid, start, boot: handle.get("boot")?.to_owned() })
    }
}

/// The id of this boot.
pub fn boot_id() -> Result<&'static str, ProcError> {
    static BOOT: OnceLock<String> = OnceLock::new();
    if let Some(boot) = BOOT.get() {
        return Ok(boot);
    }
    let boot = checkpoint_os::boot_id().map_err(ProcError::io("read", "the boot id"))?;
    Ok(BOOT.get_or_init(|| boot))
}

/// The identity of the process that has this id now.
pub fn identify(pid: Pid) -> Result<Process, ProcError> {
    let gone = || ProcError::Vanished;
    let start = stat(pid)?.ok_or_else(gone)?.start;
    Ok(Process { pid: pid.as_raw_nonzero().get(), start, boot: boot_id()?.to_owned() })
}
