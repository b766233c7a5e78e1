//! Limits the memory and CPU time of a node with cgroups.
//!
//! The driver finds a place in each hierarchy that has a needed controller, and the shim creates
//! the node's cgroup there. No running process is ever moved.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use reconciler_model::desired::DesiredNodeShape;
use rustix::fs::{Access, access};
use serde::{Deserialize, Serialize};

use super::cgroup::Cgroup;

/// The parent of limited nodes in cgroup v2. A cgroup with processes cannot pass controllers on, so
/// the driver's own is not suitable. While this one uses them, systemd cannot turn them off.
const PARENT: &str = "levelhead.limits";
/// The interval over which CPU time is counted.
const PERIOD_MICROS: u64 = 100_000;
/// The kernel accepts no smaller quota.
const QUOTA_MIN_MICROS: u64 = 1_000;

/// The limits of a node in one hierarchy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota {
    /// The directory in which the node's cgroup is created.
    pub parent: PathBuf,
    /// True for cgroup v2.
    pub is_unified: bool,
    memory_mib: Option<u32>,
    cpu_millis: Option<u32>,
}

impl Quota {
    /// The quotas that enforce `shape`. Changes nothing.
    ///
    /// # Errors
    /// Returns the reason if this user may not set one of the limits.
    pub fn find(shape: &DesiredNodeShape) -> Result<Vec<Self>, String> {
        let (mut memory_mib, mut cpu_millis) = (shape.memory_mib, shape.cpu_millis);
        if crate::backend::is_posix() && (memory_mib.is_some() || cpu_millis.is_some()) {
            return Err("that needs the cgroups of Linux, which this build does not use".to_owned());
        }
        let mut quotas = Vec::new();
        let mut legacy = |controller, memory_mib, cpu_millis| {
            let Some(parent) = Cgroup::own_dir_in(Some(controller)) else { return Ok(false) };
            if !is_writable(&parent) {
                return Err(format!("this user may not write to the cgroup {}", parent.display()));
            }
            quotas.push(Self { parent, is_unified: false, memory_mib, cpu_millis });
            Ok(true)
        };
        if memory_mib.is_some() && legacy("memory", memory_mib, None)? {
            memory_mib = None;
        }
        if cpu_millis.is_some() && legacy("cpu", None, cpu_millis)? {
            cpu_millis = None;
        }
        let rest = Self { parent: PathBuf::new(), is_unified: true, memory_mib, cpu_millis };
        let controllers = rest.controllers();
        if !controllers.is_empty() {
            let own = Cgroup::own_dir().ok_or("no cgroup file system is mounted")?;
            quotas.push(Self { parent: delegated(&own, &controllers)?.join(PARENT), ..rest });
        }
        Ok(quotas)
    }

    fn controllers(&self) -> Vec<&'static str> {
        let both = [self.memory_mib.map(|_| "memory"), self.cpu_millis.map(|_| "cpu")];
        both.into_iter().flatten().collect()
    }

    /// Creates the parent, and makes the controllers available in it.
    pub fn prepare_parent(&self) -> io::Result<()> {
        if !self.is_unified {
            return Ok(());
        }
        fs::create_dir_all(&self.parent)?;
        let enable: Vec<_> = self.controllers().iter().map(|name| format!("+{name}")).collect();
        let mut dirs = self.parent.parent().into_iter().chain([self.parent.as_path()]);
        dirs.try_for_each(|dir| fs::write(dir.join("cgroup.subtree_control"), enable.join(" ")))
    }

    /// Sets the limits on a new cgroup.
    pub fn apply(&self, cgroup: &Cgroup) -> io::Result<()> {
        if let Some(mib) = self.memory_mib {
            let bytes = (u64::from(mib) << 20).to_string();
            let (limit, swap) = if self.is_unified {
                ("memory.max", ("memory.swap.max", "0"))
            } else {
                ("memory.limit_in_bytes", ("memory.memsw.limit_in_bytes", bytes.as_str()))
            };
            cgroup.write(limit, &bytes)?;
            // The kernel may not account for swap.
            drop(cgroup.write(swap.0, swap.1));
        }
        let Some(millis) = self.cpu_millis else { return Ok(()) };
        let quota = (u64::from(millis) * PERIOD_MICROS / 1_000).max(QUOTA_MIN_MICROS);
        if self.is_unified {
            return cgroup.write("cpu.max", &format!("{quota} {PERIOD_MICROS}"));
        }
        cgroup.write("cpu.cfs_period_us", &PERIOD_MICROS.to_string())?;
        cgroup.write("cpu.cfs_quota_us", &quota.to_string())
    }
}

fn is_writable(dir: &Path) -> bool {
    [dir, &dir.join("cgroup.procs")].iter().all(|path| access(*path, Access::WRITE_OK).is_ok())
}

/// The nearest cgroup at or above `own` that this user may change and that can pass `controllers`
/// to its children.
fn delegated<'a>(own: &'a Path, controllers: &[&str]) -> Result<&'a Path, String> {
    let read = |dir: &Path, file: &str| fs::read_to_string(dir.join(file)).unwrap_or_default();
    let is_suitable = |dir: &&Path| {
        let available = read(dir, "cgroup.controllers");
        // Only the root, which has no type, may have both processes and controlled children.
        let is_inner = !dir.join("cgroup.type").exists() || read(dir, "cgroup.procs").is_empty();
        is_inner
            && controllers
                .iter()
                .all(|name| available.split_whitespace().any(|found| found == *name))
    };
    own.ancestors().take_while(|dir| is_writable(dir)).find(is_suitable).ok_or_else(|| {
        let (names, own) = (controllers.join(" and "), own.display());
        format!("no cgroup at or above {own} delegates {names} control to this user")
    })
}
