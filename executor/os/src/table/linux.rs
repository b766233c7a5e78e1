//! The process table of Linux, from `/proc`.

use std::{
    fs,
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::process::Pid;

use super::{Memory, Stat};
use crate::{backend::is_posix, identity::ProcError};

/// The usual size of `/proc/PID/stat`, in bytes.
const STAT_LEN: usize = 512;
/// The usual size of an environment, in bytes.
const ENVIRON_LEN: usize = 4_096;
/// The unit of the times in `/proc/PID/stat`, which Linux keeps fixed for programs.
const TICK_MS: u64 = 10;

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
pub fn processes() -> Result<Vec<Pid>, ProcError> {
    let root = Path::new("/proc");
    let entries = fs::read_dir(root).map_err(ProcError::io("read", root))?;
    let pids = entries.filter_map(|entry| match entry {
        Ok(entry) => entry.file_name().to_str()?.parse().ok().and_then(Pid::from_raw).map(Ok),
        Err(error) => Some(Err(ProcError::io("read", root)(error))),
    });
    pids.collect()
}

/// The process name is in parentheses and may itself contain them, so the last one ends it.
fn parse_stat(bytes: &[u8]) -> Option<Stat> {
    let end = bytes.iter().rposition(|byte| *byte == b')')?;
    let rest = std::str::from_utf8(bytes.get(end.checked_add(1)?..)?).ok()?;
    let mut fields = rest.split_ascii_whitespace();
    let state = fields.next()?;
    let mut id = || fields.next()?.parse::<i32>().ok();
    let parent = id()?;
    let group = id()?;
    let session = id()?;
    let threads: u64 = fields.nth(13)?.parse().ok()?;
    let start = fields.nth(1)?.parse().ok()?;
    // A kernel thread has no memory. A process with memory whose environment has no end address is
    // still in `execve`.
    let memory: u64 = fields.next()?.parse().ok()?;
    let ignored = fields.nth(9).and_then(|mask| mask.parse().ok()).unwrap_or(0);
    let in_execve = memory > 0 && fields.nth(17) == Some("0");
    // The state is that of the first thread, which may exit before the others.
    let dead = matches!(state, "Z" | "X" | "x") && threads <= 1;
    let stopped = matches!(state, "T" | "t");
    Some(Stat { dead, stopped, parent, group, session, start, ignored, in_execve })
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

fn is_gone(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(libc::ESRCH)
}

fn proc_path(pid: Pid, file: &str) -> String {
    format!("/proc/{}/{file}", pid.as_raw_nonzero())
}

/// The children of `parent`, zombies included. `None` if the kernel does not list children or
/// `parent` is gone.
///
/// A child can be missed if another one is reaped during the call.
pub fn children(parent: Pid) -> Option<Vec<Pid>> {
    let threads = fs::read_dir(format!("/proc/{}/task", parent.as_raw_nonzero())).ok()?;
    let lists = threads
        .flatten()
        .filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    let list = lists.reduce(|all, more| all + " " + &more)?;
    Some(list.split_ascii_whitespace().filter_map(|pid| Pid::from_raw(pid.parse().ok()?)).collect())
}

/// True if no thread of `pid` can run, because each is suspended or has exited.
pub fn is_stopped(pid: Pid) -> bool {
    let Ok(threads) = fs::read_dir(proc_path(pid, "task")) else { return true };
    threads.flatten().all(|thread| {
        let Ok(bytes) = fs::read(thread.path().join("stat")) else { return true };
        let after_name = bytes.rsplit(|byte| *byte == b')').next().unwrap_or_default();
        matches!(after_name.get(1), Some(b'T' | b't' | b'Z' | b'X' | b'x'))
    })
}

fn from_ticks(ticks: u64) -> Duration {
    Duration::from_millis(ticks.saturating_mul(TICK_MS))
}

/// The time since the `start` of a process in this boot, rounded down.
pub fn age(start: u64) -> Duration {
    checkpoint_os::since_boot().saturating_sub(from_ticks(start.saturating_add(1)))
}

/// The arguments of a process, each ended by a NUL.
pub fn command_line(pid: Pid) -> Option<Vec<u8>> {
    fs::read(proc_path(pid, "cmdline")).ok()
}

/// The variables of a process, each ended by a NUL. `None` for a process of another user.
pub fn environment(pid: Pid) -> Option<Vec<u8>> {
    read_whole(&proc_path(pid, "environ"), ENVIRON_LEN).ok()
}

/// True if `pid` is a helper with this name.
pub fn is_named(pid: Pid, name: &str) -> bool {
    if is_posix() {
        return super::search::was_started_as(pid, name);
    }
    fs::read_to_string(proc_path(pid, "comm")).is_ok_and(|found| found.trim_end() == name)
}

/// False for a process in another network namespace.
pub fn shares_network(pid: Pid) -> bool {
    fs::read_link(proc_path(pid, "ns/net")).ok() == fs::read_link("/proc/self/ns/net").ok()
}

pub fn working_dir(pid: Pid) -> Option<PathBuf> {
    fs::read_link(proc_path(pid, "cwd")).ok()
}

/// The CPU time of a process, with that of the children that it has waited for. Zero if it is gone.
pub fn cpu_time(pid: Pid) -> Duration {
    let stat = read_whole(&proc_path(pid, "stat"), STAT_LEN).unwrap_or_default();
    let stat = String::from_utf8_lossy(&stat);
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    // These are fields 14 to 17 in proc_pid_stat(5).
    let times = after_name.split_ascii_whitespace().skip(11).take(4);
    from_ticks(times.filter_map(|ticks| ticks.parse::<u64>().ok()).sum())
}

/// The memory of a process. Zero if it is gone.
pub fn memory(pid: Pid) -> Memory {
    let status = fs::read(proc_path(pid, "status")).unwrap_or_default();
    let status = String::from_utf8_lossy(&status);
    let kib = |name| {
        let value = status.lines().find_map(|line| line.strip_prefix(name))?;
        value.split_ascii_whitespace().next()?.parse::<u64>().ok()
    };
    Memory { private_kib: kib("RssAnon:").unwrap_or(0), shared_kib: kib("RssShmem:").unwrap_or(0) }
}

/// A file that a process has open for writing.
pub struct WrittenFile(PathBuf);

impl WrittenFile {
    /// A path that leads to the file.
    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn is_appended(&self) -> bool {
        let flags = || {
            let info = self.0.parent()?.with_file_name("fdinfo").join(self.0.file_name()?);
            let text = fs::read_to_string(info).ok()?;
            let flags = text.lines().find_map(|line| line.strip_prefix("flags:"))?;
            i32::from_str_radix(flags.trim(), 8).ok()
        };
        flags().is_some_and(|flags| flags & libc::O_APPEND != 0)
    }
}

pub fn written_files(pid: Pid) -> Vec<WrittenFile> {
    let links = fs::read_dir(proc_path(pid, "fd")).into_iter().flatten().flatten();
    let writing = links.filter(|link| link.metadata().is_ok_and(|own| own.mode() & 0o200 != 0));
    writing.map(|link| WrittenFile(link.path())).collect()
}

/// The path of the file that a process has open for writing as `fd`.
pub fn written_at(pid: Pid, fd: i32) -> Option<PathBuf> {
    let link = format!("/proc/{pid}/fd/{fd}");
    let is_writable = fs::symlink_metadata(&link).ok()?.mode() & 0o200 != 0;
    if is_writable { fs::read_link(link).ok() } else { None }
}

/// The paths of the standard output and error of a process.
pub fn output_files(pid: Pid) -> Vec<PathBuf> {
    ["fd/1", "fd/2"].into_iter().filter_map(|fd| fs::read_link(proc_path(pid, fd)).ok()).collect()
}

/// True if a process of this user has `path` open. `/proc/locks` cannot tell, because it names the
/// process that took a lock, which may have passed it on and exited.
pub fn is_open_by_this_user(path: &Path) -> io::Result<bool> {
    let path = path.canonicalize()?;
    let user = rustix::process::geteuid().as_raw();
    let mut processes = fs::read_dir("/proc")?.flatten();
    Ok(processes.any(|process| {
        process.metadata().is_ok_and(|found| found.uid() == user)
            && may_have_open(&process.path(), &path)
    }))
}

fn may_have_open(process: &Path, path: &Path) -> bool {
    match fs::read_dir(process.join("fd")) {
        Ok(descriptors) => descriptors
            .flatten()
            .any(|descriptor| fs::read_link(descriptor.path()).is_ok_and(|file| file == path)),
        // A binary that `setcap` allows to bind port 80 hides its descriptors, even from its user.
        Err(_hidden_or_gone) => fs::read_to_string(process.join("comm"))
            .is_ok_and(|name| matches!(name.trim_end(), "levelhead" | "exe")),
    }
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
                stopped: false,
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
            crate::held::hold(Pid::from_raw(id).unwrap(), 0).unwrap()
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
