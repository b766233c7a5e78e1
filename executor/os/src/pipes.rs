//! Pipes and terminals that another process can open later.
//!
//! Linux reaches any descriptor through `/proc`. The portable back end uses named pipes instead, in a
//! private directory that the caller names. Each is named after its inode.

use std::{
    ffi::OsString,
    fs::{self, DirBuilder, File, Permissions},
    io,
    os::{
        fd::{AsFd, AsRawFd as _, OwnedFd},
        unix::{
            ffi::OsStringExt as _,
            fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _},
        },
    },
    path::{Path, PathBuf},
};

use rustix::{
    io::{FdFlags, fcntl_setfd},
    process::Pid,
    pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt},
};

use crate::{backend::is_posix, descendants::descendants, files::random_name, sys::make_fifo};

/// One end of a pipe or of a terminal.
pub struct End {
    pub file: File,
    name: Name,
}

enum Name {
    None,
    Terminal(PathBuf),
    Pipe(PipeName),
}

/// Removes a named pipe when it is dropped.
struct PipeName(PathBuf);

impl Drop for PipeName {
    fn drop(&mut self) {
        drop(fs::remove_file(&self.0));
    }
}

impl End {
    fn unnamed(fd: impl Into<OwnedFd>) -> Self {
        Self { file: File::from(fd.into()), name: Name::None }
    }

    /// The path at which a process of this user opens it, for as long as this lives.
    pub fn path(&self) -> PathBuf {
        match &self.name {
            Name::Terminal(path) | Name::Pipe(PipeName(path)) => path.clone(),
            Name::None => {
                format!("/proc/{}/fd/{}", std::process::id(), self.file.as_raw_fd()).into()
            }
        }
    }
}

fn open_reader(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path)
}

fn open_writer(path: &Path) -> io::Result<File> {
    File::options().write(true).custom_flags(libc::O_NONBLOCK).open(path)
}

/// Creates a named pipe, and returns its non-blocking read end.
fn named(dir: &Path) -> io::Result<End> {
    let mut name = PipeName(dir.join(random_name()));
    let create = || {
        DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
        make_fifo(&name.0)
    };
    // Another process may remove the directory while it is empty.
    create().or_else(|_removed| create())?;
    let file = open_reader(&name.0)?;
    let path = dir.join(file.metadata()?.ino().to_string());
    fs::rename(&name.0, &path)?;
    name.0 = path;
    Ok(End { file, name: Name::Pipe(name) })
}

/// A pipe from this process to another. Returns the own end, and the other's.
pub fn outgoing(dir: &Path) -> io::Result<(OwnedFd, End)> {
    if !is_posix() {
        return io::pipe().map(|(read, write)| (write.into(), End::unnamed(read)));
    }
    let read = named(dir)?;
    Ok((open_writer(&read.path())?.into(), read))
}

/// A pipe from another process to this one. Returns the own end, and the other's.
pub fn incoming(dir: &Path) -> io::Result<(OwnedFd, End)> {
    let (write, End { file: read, name }) = outgoing(dir)?;
    Ok((read.into(), End { file: write.into(), name }))
}

/// A pipe for a workload. Returns its non-blocking read end, and an end for the workload that is open
/// for reading and writing.
///
/// The workload therefore never gets SIGPIPE if the reader is killed, and never reads end of file.
pub fn lasting(dir: &Path) -> io::Result<(End, File)> {
    let open_both = |path: &Path| {
        let both = File::options().read(true).write(true).open(path)?;
        // A process that dropped its privileges must be able to open `/dev/stderr`. Others have no
        // path to the pipe.
        both.set_permissions(Permissions::from_mode(0o666)).map(|()| both)
    };
    #[cfg(target_os = "linux")]
    if !is_posix() {
        use rustix::pipe::{PipeFlags, pipe_with};
        let (read, _write) = pipe_with(PipeFlags::CLOEXEC | PipeFlags::NONBLOCK)?;
        let both = open_both(format!("/proc/self/fd/{}", read.as_raw_fd()).as_ref())?;
        return Ok((End::unnamed(read), both));
    }
    let read = named(dir)?;
    open_both(&read.path()).map(|both| (read, both))
}

/// Opens a [`lasting`] pipe of the workload `main` again, after its reader was killed. `None` if it is
/// gone.
///
/// The reader is still alive if `dir` is a copy, and a second one would steal output. The copy of a named
/// pipe has another inode. On Linux, the reader is then the `parent` of the workload.
pub fn reopen(dir: &Path, inode: u64, main: Pid, parent: Pid) -> Option<End> {
    let path = dir.join(inode.to_string());
    if path.metadata().is_ok_and(|pipe| pipe.ino() == inode) {
        return Some(End { file: open_reader(&path).ok()?, name: Name::Pipe(PipeName(path)) });
    }
    if is_posix() || find_pipe(parent, inode).is_some() {
        return None;
    }
    let below = || descendants(main).into_iter().find_map(|pid| find_pipe(pid, inode));
    open_reader(&find_pipe(main, inode).or_else(below)?).map(End::unnamed).ok()
}

/// The entry in `/proc` of a descriptor by which `pid` holds the pipe `inode`.
fn find_pipe(pid: Pid, inode: u64) -> Option<PathBuf> {
    let wanted = PathBuf::from(format!("pipe:[{inode}]"));
    let entries = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten();
    entries.map(|entry| entry.path()).find(|path| fs::read_link(path).is_ok_and(|to| to == wanted))
}

/// Removes the named pipes that killed processes left, and then `dir` if it is empty. A pipe in use
/// always has a reader.
pub fn remove_unused(dir: &Path) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let is_complete = entry.file_name().to_string_lossy().parse::<u64>().is_ok();
        let has_no_reader = |error: io::Error| error.raw_os_error() == Some(libc::ENXIO);
        if is_complete && open_writer(&entry.path()).is_err_and(has_no_reader) {
            drop(fs::remove_file(entry.path()));
        }
    }
    drop(fs::remove_dir(dir));
}

/// Opens a pseudo-terminal. Returns its master, and the end for a program.
pub fn terminal() -> io::Result<(OwnedFd, End)> {
    let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY;
    let open_master = |flags| -> io::Result<OwnedFd> {
        let master = openpt(flags)?;
        grantpt(&master)?;
        unlockpt(&master)?;
        Ok(master)
    };
    #[cfg(target_os = "linux")]
    if !is_posix() {
        let flags = flags | OpenptFlags::CLOEXEC;
        let master = open_master(flags)?;
        let peer = rustix::pty::ioctl_tiocgptpeer(&master, flags)?;
        return Ok((master, End::unnamed(peer)));
    }
    let master = open_master(flags)?;
    fcntl_setfd(&master, FdFlags::CLOEXEC)?;
    let path = PathBuf::from(OsString::from_vec(ptsname(&master, Vec::new())?.into_bytes()));
    let file = File::options().read(true).write(true).custom_flags(libc::O_NOCTTY).open(&path)?;
    Ok((master, End { file, name: Name::Terminal(path) }))
}

/// Enlarges a pipe if it can, so that a bulk transfer needs fewer switches between the processes.
pub fn enlarge(pipe: impl AsFd) {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        rustix::pipe::fcntl_setpipe_size(pipe, 1 << 20).map(drop).unwrap_or_default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_named_pipes_without_a_reader_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let in_use = named(dir.path()).unwrap();
        make_fifo(&dir.path().join("1")).unwrap();
        remove_unused(dir.path());
        assert!(in_use.path().exists());
        drop(in_use);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
