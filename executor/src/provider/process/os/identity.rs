//! Checks whether a process is still the one that was started.
//!
//! Process ids are reused, so a process is identified by its id, its start time and the boot id.
//! The attempt UUID in its environment can only disprove a match, because programs may overwrite
//! their environment. If the driver died before it recorded the process, `tree` searches for the
//! markers that the process carries.

use std::{
    fs,
    io::{self, Read as _},
    os::fd::OwnedFd,
    path::Path,
    sync::OnceLock,
    thread,
    time::Instant,
};

use reconciler_core::id::Uuid;
use rustix::{
    io::Errno,
    process::{Pid, PidfdFlags, Signal, pidfd_open},
};

use crate::provider::process::{error::Problem, lease::files::Process, tree::Role};

/// The variable that carries the attempt's UUID.
pub(crate) const ATTEMPT_VAR: &str = "LEVELHEAD_ATTEMPT";
/// The variable that carries the lease's path. Attempts in two state directories may share a UUID.
pub(crate) const LEASE_VAR: &str = "LEVELHEAD_LEASE";
/// Set for verify commands, hooks and probes, so that none is mistaken for a workload.
pub(crate) const VERIFY_VAR: &str = "LEVELHEAD_VERIFY";
/// The value of that variable in a probe.
pub(crate) const PROBES: &str = "probe";
/// Its value in a command of `levelhead exec`.
pub(crate) const EXEC: &str = "exec";
/// Tells a hook which hook point it runs for.
pub(crate) const HOOK_VAR: &str = "LEVELHEAD_HOOK";

/// The usual size of `/proc/PID/stat`, in bytes.
const STAT_LEN: usize = 512;
/// The usual size of an environment, in bytes.
const ENVIRON_LEN: usize = 4_096;

/// Whether a recorded process is still running.
#[derive(Debug)]
pub(crate) enum Liveness {
    /// It is running. The pidfd refers to this process even if its id is reused later.
    Running(OwnedFd),
    /// It has exited. Its id may belong to another process by now.
    Gone,
}

/// The fields of `/proc/PID/stat` that this provider uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stat {
    pub(crate) dead: bool,
    pub(crate) parent: i32,
    pub(crate) group: i32,
    pub(crate) session: i32,
    pub(crate) start: u64,
    /// One bit for each signal that it ignores.
    ignored: u64,
    /// True if it is in the middle of `execve` and has no environment yet.
    in_execve: bool,
}

impl Stat {
    pub(crate) fn ignores(&self, signal: Signal) -> bool {
        self.ignored
            .checked_shr(signal.as_raw().unsigned_abs() - 1)
            .is_some_and(|bits| bits & 1 == 1)
    }
}

/// The id of this boot.
pub(crate) fn boot_id() -> Result<&'static str, Problem> {
    static BOOT: OnceLock<String> = OnceLock::new();
    if let Some(boot) = BOOT.get() {
        return Ok(boot);
    }
    let path = Path::new("/proc/sys/kernel/random/boot_id");
    let text = fs::read_to_string(path).map_err(Problem::io("read", path))?;
    Ok(BOOT.get_or_init(|| text.trim().to_owned()))
}

/// Checks whether `process` is still running.
pub(crate) fn liveness(process: &Process, attempt: Uuid) -> Result<Liveness, Problem> {
    let Some(pid) = process.pid() else { return Ok(Liveness::Gone) };
    if process.boot != boot_id()? {
        return Ok(Liveness::Gone);
    }
    let Some(fd) = hold(pid, process.start)? else { return Ok(Liveness::Gone) };
    let contradicted =
        environment(pid).is_some_and(|env| EnvMarkers::of(&env).contradicts(attempt));
    Ok(if contradicted { Liveness::Gone } else { Liveness::Running(fd) })
}

/// Opens a pidfd of the process with this id and start time; `None` if it has exited.
pub(crate) fn hold(pid: Pid, start: u64) -> Result<Option<OwnedFd>, Problem> {
    let Some(fd) = open(pid)? else { return Ok(None) };
    // The start time is read after the descriptor was opened, so a match proves that it refers to
    // the same process.
    Ok(stat(pid)?.filter(|stat| stat.start == start && !stat.dead).map(|_| fd))
}

/// The identity of the process that has this id now.
pub(crate) fn identify(pid: Pid) -> Result<Process, Problem> {
    let gone = || Problem::Workload("the process vanished as it was started".to_owned());
    let start = stat(pid)?.ok_or_else(gone)?.start;
    Ok(Process { pid: pid.as_raw_nonzero().get(), start, boot: boot_id()?.to_owned() })
}

/// Opens a pidfd. `None` if there is no such process.
fn open(pid: Pid) -> Result<Option<OwnedFd>, Problem> {
    match pidfd_open(pid, PidfdFlags::empty()) {
        Ok(fd) => Ok(Some(fd)),
        // `EINVAL` means that the id is a thread's, not a process's.
        Err(Errno::SRCH | Errno::INVAL) => Ok(None),
        Err(error) => Err(Problem::io("watch", proc_path(pid, ""))(error.into())),
    }
}

/// Reads `/proc/PID/stat`. `None` if there is no such process.
pub(crate) fn stat(pid: Pid) -> Result<Option<Stat>, Problem> {
    let path = proc_path(pid, "stat");
    match read_whole(&path, STAT_LEN) {
        Ok(bytes) => parse_stat(&bytes).map(Some).ok_or_else(|| Problem::Corrupt {
            path: path.into(),
            source: io::Error::from(io::ErrorKind::InvalidData),
        }),
        Err(error) if is_gone(&error) => Ok(None),
        Err(error) => Err(Problem::io("read", path)(error)),
    }
}

/// The ids of all processes, including zombies.
pub(crate) fn processes() -> Result<impl Iterator<Item = Result<Pid, Problem>>, Problem> {
    let root = Path::new("/proc");
    let entries = fs::read_dir(root).map_err(Problem::io("read", root))?;
    Ok(entries.filter_map(move |entry| match entry {
        Ok(entry) => entry.file_name().to_str()?.parse().ok().and_then(Pid::from_raw).map(Ok),
        Err(error) => Some(Err(Problem::io("read", root)(error))),
    }))
}

/// Reads the environment of a process, waiting until `deadline` for the kernel to set it up. On a
/// busy machine that can take a long time after `execve`.
pub(crate) fn settled_environment(pid: Pid, deadline: Instant) -> Result<Option<Vec<u8>>, Problem> {
    loop {
        let env = environment(pid);
        if env.as_ref().is_none_or(|env| !env.is_empty()) {
            return Ok(env);
        }
        if !stat(pid)?.is_some_and(|stat| stat.in_execve) {
            // It may have been set up between the two reads.
            return Ok(environment(pid));
        }
        if Instant::now() >= deadline {
            return Ok(env);
        }
        thread::yield_now();
    }
}

/// `None` for a process of another user, which cannot be one of ours.
fn environment(pid: Pid) -> Option<Vec<u8>> {
    read_whole(&proc_path(pid, "environ"), ENVIRON_LEN).ok()
}

/// Reads a file of unknown length from `/proc`. Up to `usual` bytes take one read, and a second
/// finds the end.
fn read_whole(path: &str, usual: usize) -> io::Result<Vec<u8>> {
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

/// The Levelhead variables in the environment of a process.
#[derive(Debug, Default)]
pub(crate) struct EnvMarkers {
    /// Usually one, but a program may set a variable twice.
    attempts: Vec<Vec<u8>>,
    pub(crate) role: Role,
    pub(crate) lease: Option<Vec<u8>>,
}

impl EnvMarkers {
    pub(crate) fn of(env: &[u8]) -> Self {
        let mut markers = Self::default();
        for entry in env.split(|byte| *byte == 0) {
            let mut halves = entry.splitn(2, |byte| *byte == b'=');
            let (Some(name), Some(value)) = (halves.next(), halves.next()) else { continue };
            if name == ATTEMPT_VAR.as_bytes() {
                markers.attempts.push(value.to_vec());
            } else if name == VERIFY_VAR.as_bytes() {
                markers.role = match str::from_utf8(value) {
                    Ok(PROBES) => Role::ANY_PROBE,
                    Ok(EXEC) => Role::EXEC,
                    _ => Role::Command,
                };
            } else if name == LEASE_VAR.as_bytes() {
                markers.lease = Some(value.to_vec());
            }
        }
        markers
    }

    pub(crate) fn carries(&self, attempt: Uuid) -> bool {
        self.attempts.iter().any(|known| known == attempt.to_string().as_bytes())
    }

    fn contradicts(&self, attempt: Uuid) -> bool {
        let attempt = attempt.to_string();
        self.attempts.iter().any(|known| known != attempt.as_bytes())
    }
}

fn proc_path(pid: Pid, file: &str) -> String {
    format!("/proc/{}/{file}", pid.as_raw_nonzero())
}

fn is_gone(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(libc::ESRCH)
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
    fn our_own_process_is_found_by_its_own_start_time() {
        let me = rustix::process::getpid();
        let first = stat(me).unwrap().unwrap();
        assert_eq!(stat(me).unwrap().unwrap(), first);
        assert!(first.start > 0 && !first.dead && !first.in_execve);
    }
}
