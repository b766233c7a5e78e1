//! The process table of macOS. `linux.rs` describes each function.

use std::{
    io,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use libc::{CTL_KERN, KERN_PROC, KERN_PROC_ALL, KERN_PROC_PID, KERN_PROCARGS2};
use rustix::process::{Pid, getsid};

use super::{Memory, Stat};
pub use crate::sys::macos::working_dir;
use crate::{identity::ProcError, sys::macos};

/// `struct kinfo_proc`, which the `libc` crate lacks. Unlike `proc_pidinfo`, it also describes zombies
/// and the processes of other users. `xtask/mac/layout.c` checks the size and the offsets.
type Record = [u8; 648];
const START_SECONDS: usize = 0;
const START_MICROS: usize = 8;
const STATE: usize = 36;
const PID: usize = 40;
const IGNORED: usize = 232;
const PARENT: usize = 560;
const GROUP: usize = 564;
/// The flag of a file that is open for writing.
const FWRITE: i32 = 2;

fn field<const LEN: usize>(record: &Record, offset: usize) -> [u8; LEN] {
    std::array::from_fn(|index| record[offset + index])
}

fn id_at(record: &Record, offset: usize) -> i32 {
    i32::from_ne_bytes(field(record, offset))
}

fn records(selector: i32, value: i32) -> Result<Vec<Record>, ProcError> {
    let bytes = macos::sysctl(&mut [CTL_KERN, KERN_PROC, selector, value]);
    Ok(bytes.map_err(ProcError::io("read", "kern.proc"))?.as_chunks().0.to_vec())
}

pub fn processes() -> Result<Vec<Pid>, ProcError> {
    let all = records(KERN_PROC_ALL, 0)?;
    Ok(all.iter().filter_map(|record| Pid::from_raw(id_at(record, PID))).collect())
}

pub fn children(parent: Pid) -> Option<Vec<Pid>> {
    let all = records(KERN_PROC_ALL, 0).ok()?;
    let below = all.iter().filter(|record| id_at(record, PARENT) == parent.as_raw_pid());
    Some(below.filter_map(|record| Pid::from_raw(id_at(record, PID))).collect())
}

pub fn stat(pid: Pid) -> Result<Option<Stat>, ProcError> {
    Ok(records(KERN_PROC_PID, pid.as_raw_pid())?.first().map(|record| Stat {
        dead: u32::from(record[STATE]) == libc::SZOMB,
        stopped: u32::from(record[STATE]) == libc::SSTOP,
        parent: id_at(record, PARENT),
        group: id_at(record, GROUP),
        // A zombie has none.
        session: Pid::as_raw(getsid(Some(pid)).ok()),
        start: u64::from_ne_bytes(field(record, START_SECONDS)) * 1_000_000
            + u64::from(u32::from_ne_bytes(field(record, START_MICROS))),
        ignored: u32::from_ne_bytes(field(record, IGNORED)).into(),
        in_execve: false,
    }))
}

pub fn is_stopped(pid: Pid) -> bool {
    stat(pid).is_ok_and(|found| found.is_none_or(|stat| stat.stopped || stat.dead))
}

pub fn age(start: u64) -> Duration {
    (SystemTime::UNIX_EPOCH + Duration::from_micros(start)).elapsed().unwrap_or_default()
}

/// The kernel returns the number of arguments, the program's path with some padding, the arguments
/// and the environment.
fn arguments_and_environment(pid: Pid) -> Option<(Vec<u8>, Vec<u8>)> {
    let bytes = macos::sysctl(&mut [CTL_KERN, KERN_PROCARGS2, pid.as_raw_pid()]).ok()?;
    let (count, rest) = bytes.split_first_chunk()?;
    let words = rest.split_inclusive(|byte| *byte == 0).skip(1);
    let words: Vec<_> = words.skip_while(|word| *word == [0]).collect();
    let (arguments, variables) = words.split_at_checked(u32::from_ne_bytes(*count) as usize)?;
    Some((arguments.concat(), variables.concat()))
}

pub fn command_line(pid: Pid) -> Option<Vec<u8>> {
    arguments_and_environment(pid).map(|(arguments, _)| arguments)
}

pub fn environment(pid: Pid) -> Option<Vec<u8>> {
    arguments_and_environment(pid).map(|(_, variables)| variables)
}

pub fn is_named(pid: Pid, name: &str) -> bool {
    super::search::was_started_as(pid, name)
}

pub const fn shares_network(_pid: Pid) -> bool {
    true
}

pub fn cpu_time(pid: Pid) -> Duration {
    let Some(used) = macos::usage(pid) else { return Duration::ZERO };
    let own = used.ri_user_time + used.ri_system_time;
    macos::from_ticks(own + used.ri_child_user_time + used.ri_child_system_time)
}

pub fn memory(pid: Pid) -> Memory {
    let bytes = macos::usage(pid).map_or(0, |used| used.ri_phys_footprint);
    Memory { private_kib: bytes / 1_024, shared_kib: 0 }
}

pub struct WrittenFile(macos::OpenFile);

impl WrittenFile {
    pub fn path(&self) -> &Path {
        &self.0.path
    }

    pub const fn is_appended(&self) -> bool {
        self.0.flags & libc::O_APPEND != 0
    }
}

pub fn written_files(pid: Pid) -> Vec<WrittenFile> {
    let open = macos::open_files(pid).into_iter();
    open.filter(|file| file.flags & FWRITE != 0).map(WrittenFile).collect()
}

pub fn written_at(pid: Pid, fd: i32) -> Option<PathBuf> {
    let file = macos::open_file(pid.as_raw_pid(), fd)?;
    (file.flags & FWRITE != 0).then_some(file.path)
}

/// Only needed for the nodes of a release that did not run on macOS.
pub const fn output_files(_pid: Pid) -> Vec<PathBuf> {
    Vec::new()
}

/// Only needed for the locks of releases that did not run on macOS, so any holder is respected.
pub const fn is_open_by_this_user(_path: &Path) -> io::Result<bool> {
    Ok(true)
}
