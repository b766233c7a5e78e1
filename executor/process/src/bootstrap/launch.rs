//! The description of a process to start.

use std::{ffi::CString, fs, path::PathBuf};

use rustix::{
    fs::Mode,
    process::{Resource, Rlimit, getrlimit, setrlimit, umask},
};
use serde::{Deserialize, Serialize};

use crate::{os::user::Credentials, tree::Quota};

/// Everything needed to start a process. The environment may hold secrets, so this is never
/// printed.
#[derive(Serialize, Deserialize)]
pub(crate) struct Launch {
    /// The path of the program.
    pub(crate) program: CString,
    /// The arguments, starting with the program's name.
    pub(crate) argv: Vec<CString>,
    /// The whole environment, as `NAME=value`.
    pub(crate) env: Vec<CString>,
    pub(crate) workdir: CString,
    /// The names of its log files in the lease: one for both streams, or one for each.
    pub(crate) logs: Vec<String>,
    /// True if standard input blocks instead of being at end of file.
    pub(crate) open_stdin: bool,
    /// True if its three streams are a terminal, whose output goes to the first log.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) terminal: bool,
    pub(crate) user: Option<Credentials>,
    #[serde(default)]
    pub(crate) quotas: Vec<Quota>,
    /// The paths of its standard input, output and error, instead of log files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) streams: Option<[PathBuf; 3]>,
}

/// The limits that a node inherits, in their order in the protocol. `Locks` holds the node's tag
/// instead.
const RESOURCES: [Resource; 15] = [
    Resource::Nofile,
    Resource::Cpu,
    Resource::Fsize,
    Resource::Data,
    Resource::Stack,
    Resource::Core,
    Resource::Rss,
    Resource::Nproc,
    Resource::Memlock,
    Resource::As,
    Resource::Sigpending,
    Resource::Msgqueue,
    Resource::Nice,
    Resource::Rtprio,
    Resource::Rttime,
];

/// The resource limits and umask with which the driver was started.
///
/// They are sent with each process, because the shim may have been started by an earlier driver
/// with other values.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Limits {
    /// Soft and hard limit; `None` is unlimited.
    resources: Vec<(Option<u64>, Option<u64>)>,
    umask: Option<u32>,
}

impl Limits {
    /// Reads them. `open_files` is the driver's limit before it raised it: `select` fails with high
    /// descriptors.
    pub(crate) fn read(open_files: Option<Rlimit>) -> Self {
        let read = |resource| {
            let original = open_files.filter(|_| resource == Resource::Nofile);
            let limit = original.unwrap_or_else(|| getrlimit(resource));
            (limit.current, limit.maximum)
        };
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        let umask = status.lines().find_map(|line| line.strip_prefix("Umask:"));
        let umask = umask.and_then(|text| u32::from_str_radix(text.trim(), 8).ok());
        Self { resources: RESOURCES.map(read).to_vec(), umask }
    }

    /// Applies them to the calling process, which has `inherited`, as far as its hard limits allow.
    pub(crate) fn apply(&self, inherited: &Self) -> rustix::io::Result<()> {
        let pairs = self.resources.iter().zip(&inherited.resources);
        for (resource, (&(current, maximum), own)) in RESOURCES.into_iter().zip(pairs) {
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
