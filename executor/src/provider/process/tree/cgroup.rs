//! The cgroup v2 of one process tree. It enables no controller and only tracks membership.

use std::{
    fs::{self, File},
    io,
    os::{fd::OwnedFd, unix::fs::DirBuilderExt as _},
    path::{Path, PathBuf},
};

use rustix::process::Pid;

use super::tag::Tag;

/// A cgroup that may or may not exist.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Cgroup(PathBuf);

impl Cgroup {
    /// The directory of this process's own cgroup v2, if that hierarchy is mounted.
    pub(crate) fn own_dir() -> Option<PathBuf> {
        let own = fs::read_to_string("/proc/self/cgroup").ok()?;
        let own = Path::new(own.lines().find_map(|line| line.strip_prefix("0::"))?);
        let mounts = fs::read("/proc/self/mountinfo").ok()?;
        let mounts = String::from_utf8_lossy(&mounts);
        mounts.lines().filter(|line| line.contains(" - cgroup2 ")).find_map(|line| {
            let mut fields = line.split(' ').skip(3);
            let (root, mount_point) = (fields.next()?, fields.next()?);
            let dir = Path::new(mount_point).join(own.strip_prefix(root).ok()?);
            dir.join("cgroup.procs").exists().then_some(dir)
        })
    }

    /// The cgroup for `tag` below `parent`.
    pub(crate) fn new(parent: &Path, lease: &str, tag: Tag) -> Self {
        Self(parent.join(format!("levelhead.{lease}.{tag}")))
    }

    /// Creates it and opens its directory. Fails if it is still in use.
    pub(crate) fn create(&self) -> io::Result<OwnedFd> {
        let create = || fs::DirBuilder::new().mode(0o755).create(&self.0);
        create().or_else(|error| if self.remove() { create() } else { Err(error) })?;
        File::open(&self.0).map(OwnedFd::from)
    }

    /// The live processes in it and in the cgroups below it.
    pub(crate) fn processes(&self) -> Vec<Pid> {
        let listed = fs::read_to_string(self.0.join("cgroup.procs")).unwrap_or_default();
        let own = listed.lines().filter_map(|line| Pid::from_raw(line.parse().ok()?));
        own.chain(self.children().flat_map(|child| child.processes())).collect()
    }

    /// Sends SIGKILL to all of them at once, so that none escapes by forking. Does nothing before
    /// Linux 5.14.
    pub(crate) fn kill(&self) {
        let file = File::options().write(true).open(self.0.join("cgroup.kill"));
        drop(file.and_then(|mut file| io::Write::write_all(&mut file, b"1")));
    }

    /// Removes it; returns false while a process is in it.
    pub(crate) fn remove(&self) -> bool {
        let remove = || match fs::remove_dir(&self.0) {
            Ok(()) => true,
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        };
        // The cgroups below it belong to the node for as long as one of its processes lives.
        let is_unused =
            || self.processes().is_empty() && self.children().all(|child| child.remove());
        remove() || (is_unused() && remove())
    }

    fn children(&self) -> impl Iterator<Item = Self> + use<> {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let dirs = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        dirs.map(|entry| Self(entry.path()))
    }
}
