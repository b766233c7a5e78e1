//! A problem of a proxy, for `status`. It is in a file, so that it is found without a driver too.

use std::{fmt, fs, net::SocketAddr, path::Path, time::Duration};

use executor_util::atomic_file;
use serde::{Deserialize, Serialize};

use crate::log::log;

const FILE: &str = "trouble.json";
/// How long a problem is shown after the proxy last noted it.
const SHOWN_FOR: Duration = Duration::from_mins(5);

/// A condition that keeps a service from accepting connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trouble {
    /// New connections had to wait, because this many used up the limit on open files.
    OutOfDescriptors { connections: usize },
    /// Something else still has the port.
    AwaitsPort(SocketAddr),
}

impl Trouble {
    /// The recent problem of the proxy that works in `dir`.
    pub fn read(dir: &Path) -> Option<Self> {
        let path = dir.join(FILE);
        let age = fs::metadata(&path).ok()?.modified().ok()?.elapsed().unwrap_or_default();
        serde_json::from_slice(&fs::read(path).ok().filter(|_| age < SHOWN_FOR)?).ok()
    }

    /// Notes the problem in the working directory.
    pub(crate) fn write(self) {
        if Self::read(Path::new(".")) != Some(self) {
            log(format_args!("the service {self}"));
        }
        drop(atomic_file::replace_unsynced(
            FILE.as_ref(),
            &serde_json::to_vec(&self).unwrap_or_default(),
        ));
    }

    pub(crate) fn clear() {
        drop(fs::remove_file(FILE));
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OutOfDescriptors { connections } => write!(
                f,
                "ran out of file descriptors at {connections} connections within the last five \
                 minutes; raise the hard limit on open files, or set `idle_timeout`"
            ),
            Self::AwaitsPort(address) => {
                write!(f, "does not listen yet, because {address} is still in use")
            }
        }
    }
}
