//! The description of a process to start.

use std::{ffi::CString, path::PathBuf};

use executor_os::quota::Quota;
use serde::{Deserialize, Serialize};

use crate::os::user::Credentials;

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

impl Launch {
    /// Adds a variable, in place of any with that name.
    pub(crate) fn set_variable(&mut self, name: &str, value: &str) {
        let prefix = format!("{name}=");
        self.env.retain(|entry| !entry.as_bytes().starts_with(prefix.as_bytes()));
        self.env.extend(CString::new(prefix + value));
    }
}
