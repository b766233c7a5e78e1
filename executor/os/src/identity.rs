//! Identifies a process by its id, its start time and the boot id, because process ids are reused.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Read as _},
    os::fd::OwnedFd,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use reconciler_core::{effect::HandleFacts, observed::ProviderMetadata};
use rustix::{
    io::Errno,
    process::{Pid, PidfdFlags, Signal, pidfd_open},
};
use serde::{Deserialize, Serialize};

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

    fn io(action: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }
}

/// Identifies a process uniquely, even if its id is reused.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    pub pid: i32,
    /// Clock ticks between boot and the start of the process.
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

/// The usual size of `/proc/PID/stat`, in bytes.
const STAT_LEN: usize = 512;

/// The fields of `/proc/PID/stat` that Levelhead uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stat {
    pub dead: bool,
    pub parent: i32,
    pub group: i32,
    pub session: i32,
    pub start: u64,
    /// One bit for each signal that it ignores.
    ignored: u64,
    /// True if it is in the middle of `execve` and has no environment yet.
    pub in_execve: bool,
}

impl Stat {
    pub fn ignores(&self, signal: Signal) -> bool {
        self.ignored
            .checked_shr(signal.as_raw().unsigned_abs() - 1)
            .is_some_and(|bits| bits & 1 == 1)
    }
}

/// The id of this boot.
pub fn boot_id() -> Result<&'static str, ProcError> {
    static BOOT: OnceLock<String> = OnceLock::new();
    if let Some(boot) = BOOT.get() {
        return Ok(boot);
    }
    let path = Path::new("/proc/sys/kernel/random/boot_id");
    let text = fs::read_to_string(path).map_err(ProcError::io("read", path))?;
    Ok(BOOT.get_or_init(|| text.trim().to_owned()))
}

/// Opens a pidfd of the process with this id and start time; `None` if it has exited.
pub fn hold(pid: Pid, start: u64) -> Result<Option<OwnedFd>, ProcError> {
    let Some(fd) = open(pid)? else { return Ok(None) };
    // The start time is read after the descriptor was opened, so a match proves that it refers to
    // the same process.
    Ok(stat(pid)?.filter(|stat| stat.start == start && !stat.dead).map(|_| fd))
}

/// The identity of the process that has this id now.
pub fn identify(pid: Pid) -> Result<Process, ProcError> {
    let gone = || ProcError::Vanished;
    let start = stat(pid)?.ok_or_else(gone)?.start;
    Ok(Process { pid: pid.as_raw_nonzero().get(), start, boot: boot_id()?.to_owned() })
}

/// Opens a pidfd. `None` if there is no such process.
fn open(pid: Pid) -> Result<Option<OwnedFd>, ProcError> {
    match pidfd_open(pid, PidfdFlags::empty()) {
        Ok(fd) => Ok(Some(fd)),
        // The id of a thread gives `EINVAL`, or `ENOENT` on newer kernels.
        Err(Errno::SRCH | Errno::INVAL | Errno::NOENT) => Ok(None),
        Err(error) => Err(ProcError::io("watch", proc_path(pid, ""))(error.into())),
    }
}

/// Reads `/proc/PID/stat`. `None` if there is no such process.
pub fn stat(pid: Pid) -> Result<Option<Stat>, ProcError> {
    let path = proc_path(pid, "stat");
    match read_whole(&path, STAT_LEN) {
        Ok(bytes) => parse_stat(&bytes).map(Some).ok_or_else(|| ProcError::Corrupt(path.into())),
        Err(error) if is_gone(&error) => Ok(None),
        Err(error) => Err(ProcError::io("read", path)(error)),
    }
}

/// The ids of all processes, including zombies.
pub fn processes() -> Result<impl Iterator<Item = Result<Pid, ProcError>>, ProcError> {
    let root = Path::new("/proc");
    let entries = fs::read_dir(root).map_err(ProcError::io("read", root))?;
    Ok(entries.filter_map(move |entry| match entry {
        Ok(entry) => entry.file_name().to_str()?.parse().ok().and_then(Pid::from_raw).map(Ok),
        Err(error) => Some(Err(ProcError::io("read", root)(error))),
    }))
}

/// The process name is in parentheses and may itself contain them, so the last one ends it.
fn parse_stat(bytes: &[u8]) -> Option<Stat> {
    let end = bytes.iter().rposition(|byte| *byte == b')')?;
    let rest = std::str::from_utf8(bytes.get(end.checked_add(1)?..)?).ok()?;
    let mut fields = rest.split_ascii_whitespace();
    let state = fields.next()?;
    let mut id = || fields.next()?.parse::<i32>().ok();
    let (parent, group, session) = (id()?, id()?, id()?);
    let threads: u64 = fields.nth(13)?.parse().ok()?;
    let start = fields.nth(1)?.parse().ok()?;
    // A kernel thread has no memory. A process with memory whose environment has no end address is
    // still in `execve`.
    let memory: u64 = fields.next()?.parse().ok()?;
    let ignored = fields.nth(9).and_then(|mask| mask.parse().ok()).unwrap_or(0);
    let in_execve = memory > 0 && fields.nth(17) == Some("0");
    // The state is that of the first thread, which may exit before the others.
    let dead = matches!(state, "Z" | "X" | "x") && threads <= 1;
    Some(Stat { dead, parent, group, session, start, ignored, in_execve })
}

/// Reads a file of unknown length from `/proc`. Up to `usual` bytes take one read, and a second
/// finds the end.
pub fn read_whole(path: &str, usual: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usual];
    let mut file = fs::File::open(path)?;
    let mut filled = 0;
    loop {
        match file.read(bytes.get_mut(filled..).unwrap_or_default()) {
            Ok(0) => break,
            Ok(read) => filled = filled.saturating_add(read),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(error),
        }
        if filled == bytes.len() {
            bytes.resize(bytes.len().saturating_mul(2), 0);
        }
    }
    bytes.truncate(filled);
    Ok(bytes)
}

fn is_gone(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(libc::ESRCH)
}

pub fn proc_path(pid: Pid, file: &str) -> String {
    format!("/proc/{}/{file}", pid.as_raw_nonzero())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hostile_process_name_does_not_shift_the_fields() {
        let line = b"7 (a) Z 9 (b)) S 1 7 7 0 -1 4194560 1 0 0 0 0 0 0 0 20 0 1 0 4242 1 1\n";
        assert_eq!(
            parse_stat(line),
            Some(Stat {
                dead: false,
                parent: 1,
                group: 7,
                session: 7,
                start: 4242,
                ignored: 0,
                in_execve: false
            })
        );
    }

    #[test]
    fn an_id_that_a_thread_has_reused_is_no_process() {
        let held = std::thread::spawn(|| {
            let own = fs::read_link("/proc/thread-self").unwrap();
            let id = own.file_name().unwrap().to_str().unwrap().parse().unwrap();
            hold(Pid::from_raw(id).unwrap(), 0).unwrap()
        });
        assert!(held.join().unwrap().is_none());
    }

    #[test]
    fn our_own_process_is_found_by_its_own_start_time() {
        let me = rustix::process::getpid();
        let first = stat(me).unwrap().unwrap();
        assert_eq!(stat(me).unwrap().unwrap(), first);
        assert!(first.start > 0 && !first.dead && !first.in_execve);
    }
}
