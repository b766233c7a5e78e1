//! The resource limits and the umask that a node inherits.

use std::{fs, sync::OnceLock};

use rustix::{
    fs::{Mode, RawMode},
    process::{Resource, Rlimit, getrlimit, setrlimit, umask},
};
use serde::{Deserialize, Serialize};

use crate::backend::is_posix;

/// The limits that a node inherits, in their order in the protocol. `Locks` holds the node's tag
/// instead.
const RESOURCES: &[Resource] = &[
    Resource::Nofile,
    Resource::Cpu,
    Resource::Fsize,
    Resource::Data,
    Resource::Stack,
    Resource::Core,
    #[cfg(target_os = "linux")]
    Resource::Rss,
    Resource::Nproc,
    Resource::Memlock,
    Resource::As,
    #[cfg(target_os = "linux")]
    Resource::Sigpending,
    #[cfg(target_os = "linux")]
    Resource::Msgqueue,
    #[cfg(target_os = "linux")]
    Resource::Nice,
    #[cfg(target_os = "linux")]
    Resource::Rtprio,
    #[cfg(target_os = "linux")]
    Resource::Rttime,
];
/// Only Linux has the limits after this many.
const PORTABLE_MAX: usize = 10;

/// The resource limits and umask with which the driver was started.
///
/// They are sent with each process, because the shim may have been started by an earlier driver
/// with other values.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Limits {
    /// Soft and hard limit; `None` is unlimited.
    resources: Vec<(Option<u64>, Option<u64>)>,
    umask: Option<RawMode>,
}

impl Limits {
    /// Reads them. `open_files` is the driver's limit before it raised it: `select` fails with high
    /// descriptors.
    pub fn read(open_files: Option<Rlimit>) -> Self {
        let read = |resource: &Resource| {
            let limit = match open_files {
                Some(original) if *resource == Resource::Nofile => original,
                Some(_) | None => getrlimit(*resource),
            };
            (limit.current, limit.maximum)
        };
        let count = if is_posix() { PORTABLE_MAX } else { RESOURCES.len() };
        Self { resources: RESOURCES.iter().take(count).map(read).collect(), umask: read_umask() }
    }

    /// Applies them to the calling process, which has `inherited`, as far as its hard limits allow.
    pub fn apply(&self, inherited: &Self) -> rustix::io::Result<()> {
        let pairs = self.resources.iter().zip(&inherited.resources);
        for (resource, (&(current, maximum), own)) in RESOURCES.iter().copied().zip(pairs) {
            if (current, maximum) != *own
                && setrlimit(resource, Rlimit { current, maximum }).is_err()
            {
                let maximum = getrlimit(resource).maximum;
                let current = current.into_iter().chain(maximum).min();
                setrlimit(resource, Rlimit { current, maximum })?;
            }
        }
        umask(Mode::from_raw_mode(self.umask.unwrap_or(0o022)));
        Ok(())
    }
}

fn read_umask() -> Option<RawMode> {
    static ORIGINAL: OnceLock<Mode> = OnceLock::new();
    if !is_posix() {
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        let text = status.lines().find_map(|line| line.strip_prefix("Umask:"))?;
        return RawMode::from_str_radix(text.trim(), 8).ok();
    }
    // POSIX reads the mask only by setting it. A file that another thread creates meanwhile is private.
    let original = ORIGINAL.get_or_init(|| {
        let original = umask(Mode::RWXG | Mode::RWXO);
        umask(original);
        original
    });
    Some(original.as_raw_mode())
}
