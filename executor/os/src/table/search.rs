//! The questions to the table that are the same on every system.

use std::{path::PathBuf, thread, time::Instant};

use rustix::process::Pid;

use super::{Stat, environment, is_named, processes, shares_network, stat, working_dir};
use crate::identity::ProcError;

/// The processes that run. Those that end meanwhile or that this user cannot see are left out.
pub fn live_processes() -> Result<impl Iterator<Item = (Pid, Stat)>, ProcError> {
    let read = processes()?.into_iter().filter_map(|pid| Some((pid, stat(pid).ok()??)));
    Ok(read.filter(|(_, stat)| !stat.dead))
}

/// The helpers with this name that use this machine's network, each with its working directory.
/// Processes end at any time, and those of other users cannot be read, so errors mean nothing here.
pub fn helpers_named(name: &str) -> impl Iterator<Item = (Pid, PathBuf)> {
    let all = processes().into_iter().flatten();
    let named = all.filter(|pid| is_named(*pid, name) && shares_network(*pid));
    named.filter_map(|pid| Some((pid, working_dir(pid)?)))
}

/// True if the first word of the command line of `pid` is `name`.
pub(super) fn was_started_as(pid: Pid, name: &str) -> bool {
    let line = super::command_line(pid).unwrap_or_default();
    line.split(|byte| *byte == 0).next() == Some(name.as_bytes())
}

/// Reads the environment of a process, waiting until `deadline` for the kernel to set it up. On a
/// busy machine that can take a long time after `execve`.
pub fn settled_environment(pid: Pid, deadline: Instant) -> Result<Option<Vec<u8>>, ProcError> {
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

/// These hold on every system, so they are the first to run on a new one.
#[cfg(test)]
mod tests {
    use std::{env, fs::File, os::unix::fs::MetadataExt as _, process::Command, time::Duration};

    use rustix::process::{getpgrp, getpid, getppid};

    use crate::table::*;

    #[test]
    fn table_describes_this_process() {
        let own = stat(getpid()).unwrap().unwrap();
        assert_eq!(own.parent, rustix::process::Pid::as_raw(getppid()));
        assert_eq!(own.group, getpgrp().as_raw_nonzero().get());
        assert!(!own.dead && !own.stopped && !own.in_execve);
        assert!(own.ignores(rustix::process::Signal::PIPE));
        assert!(age(own.start) < Duration::from_hours(24));
        assert!(processes().unwrap().contains(&getpid()));
        assert_eq!(working_dir(getpid()), env::current_dir().ok());
        assert!(memory(getpid()).private_kib > 0);
        assert!(super::was_started_as(getpid(), &env::args().next().unwrap()));
        let path = format!("PATH={}", env::var("PATH").unwrap());
        let variables = environment(getpid()).unwrap();
        assert!(variables.split(|byte| *byte == 0).any(|entry| entry == path.as_bytes()));
    }

    #[test]
    fn child_is_listed_until_it_is_reaped() {
        let mut child = Command::new("true").spawn().unwrap();
        let pid = rustix::process::Pid::from_child(&child);
        assert!(children(getpid()).unwrap().contains(&pid));
        assert!(stat(pid).unwrap().is_some());
        child.wait().unwrap();
        assert_eq!(stat(pid).unwrap(), None);
    }

    #[test]
    fn files_are_listed_while_they_are_open_for_writing() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let log = File::options().append(true).create(true).open(&path).unwrap();
        let _reader = File::open(&path).unwrap();
        let inode = log.metadata().unwrap().ino();
        let mut written = written_files(getpid());
        written.retain(|file| file.path().metadata().is_ok_and(|found| found.ino() == inode));
        assert_eq!(written.iter().map(WrittenFile::is_appended).collect::<Vec<_>>(), [true]);
    }
}
