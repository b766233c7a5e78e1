//! The cgroup of one process tree. It tracks membership, and may carry a `Quota`.
//!
//! The portable back end finds no hierarchy, and so never creates one.

use std::{
    fs::{self, File},
    io,
    os::{fd::OwnedFd, unix::fs::DirBuilderExt as _},
    path::{Path, PathBuf},
};

use rustix::process::Pid;

use crate::{backend::is_posix, tag::Tag};

/// A cgroup that may or may not exist.
#[derive(Debug, PartialEq, Eq)]
pub struct Cgroup(PathBuf);

impl Cgroup {
    /// The directory of this process's own cgroup v2, if that hierarchy is mounted.
    pub fn own_dir() -> Option<PathBuf> {
        Self::own_dir_in(None)
    }

    /// The same in the cgroup v1 hierarchy of a controller, or for `None` in cgroup v2.
    pub(super) fn own_dir_in(controller: Option<&str>) -> Option<PathBuf> {
        // tidy: reads the kernel's files about cgroups
        if is_posix() {
            return None;
        }
        let has = |list: &str| list.split(',').any(|name| name == controller.unwrap_or_default());
        let own = fs::read_to_string("/proc/self/cgroup").ok()?;
        let mut own = own.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
        let own = Path::new(own.find(|(controllers, _)| has(controllers))?.1);
        let mounts = fs::read("/proc/self/mountinfo").ok()?;
        let mounts = String::from_utf8_lossy(&mounts);
        let is_hierarchy = |line: &&str| match controller {
            None => line.contains(" - cgroup2 "),
            Some(_) => line.contains(" - cgroup ") && line.rsplit(' ').next().is_some_and(has),
        };
        mounts.lines().filter(is_hierarchy).find_map(|line| {
            let mut fields = line.split(' ').skip(3);
            let (root, mount_point) = (fields.next()?, fields.next()?);
            let dir = Path::new(mount_point).join(own.strip_prefix(root).ok()?);
            dir.join("cgroup.procs").exists().then_some(dir)
        })
    }

    /// The cgroup for `tag` below `parent`.
    pub fn new(parent: &Path, lease: &str, tag: Tag) -> Self {
        Self(parent.join(format!("levelhead.{lease}.{tag}")))
    }

    /// Creates it and opens its directory. Fails if it is still in use.
    pub fn create(&self) -> io::Result<OwnedFd> {
        let create = || fs::DirBuilder::new().mode(0o755).create(&self.0);
        create().or_else(|error| if self.remove() { create() } else { Err(error) })?;
        File::open(&self.0).map(OwnedFd::from)
    }

    /// Writes one of its control files.
    pub(super) fn write(&self, file: &str, text: &str) -> io::Result<()> {
        io::Write::write_all(
            &mut File::options().write(true).open(self.0.join(file))?,
            text.as_bytes(),
        )
    }

    /// Moves the calling process into it.
    pub fn enter(&self) -> io::Result<()> {
        self.write("cgroup.procs", "0")
    }

    /// True if the kernel killed one of its processes for lack of memory.
    pub fn ran_out_of_memory(&self) -> bool {
        // tidy: reads the kernel's files about cgroups
        let files = ["memory.events", "memory.oom_control"].into_iter();
        let mut texts = files.filter_map(|file| fs::read_to_string(self.0.join(file)).ok());
        texts.any(|text| {
            text.lines().any(|line| line.strip_prefix("oom_kill ").is_some_and(|n| n != "0"))
        })
    }

    /// The CPU time of all processes that are or were in it.
    pub fn cpu_time(&self) -> Option<std::time::Duration> {
        // tidy: reads the kernel's files about cgroups
        let text = fs::read_to_string(self.0.join("cpu.stat")).ok()?;
        let micros = text.lines().find_map(|line| line.strip_prefix("usage_usec "))?;
        micros.parse().ok().map(std::time::Duration::from_micros)
    }

    /// The live processes in it and in the cgroups below it.
    pub fn processes(&self) -> Vec<Pid> {
        let listed = fs::read_to_string(self.0.join("cgroup.procs")).unwrap_or_default();
        let own = listed.lines().filter_map(|line| Pid::from_raw(line.parse().ok()?));
        own.chain(self.children().flat_map(|child| child.processes())).collect()
    }

    /// Sends SIGKILL to all of them at once, so that none escapes by forking. Does nothing before
    /// Linux 5.14.
    pub fn kill(&self) {
        drop(self.write("cgroup.kill", "1"));
    }

    /// Removes it; returns false while a process is in it.
    pub fn remove(&self) -> bool {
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

/// True if the path of one of the cgroups of `pid` contains the name of a systemd unit.
pub fn is_in_unit(pid: Pid, unit: &str) -> bool {
    fs::read_to_string(format!("/proc/{pid}/cgroup")).is_ok_and(|cgroups| cgroups.contains(unit))
}
