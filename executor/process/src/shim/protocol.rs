//! The messages between driver and shim: lines of JSON on a Unix socket, one request at a
//! time on each connection.
//!
//! A shim outlives upgrades, so a newer driver must be able to use an older shim. Add only optional
//! fields, and raise [`VERSION`] when a driver needs to know whether the shim understands one.

use std::{io, os::unix::net::UnixStream};

use executor_os::{identity::Process, limits::Limits, tag::Tag};
use executor_util::json_lines;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{bootstrap::launch::Launch, lease::files::Ended};

/// The shim's name in process listings.
pub(super) const NAME: &str = "levelhead-shim";
pub(super) const VERSION: u32 = 2;
/// The first version that has terminals.
pub(super) const WITH_TERMINALS: u32 = 2;

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    /// Answered with `Started` or `Failed`. For anything but a workload, `Ended` follows.
    Start(Box<Start>),
    /// Answered with `Synced` once every earlier start and exit on this lease is on disk.
    Sync { lease: String },
    /// Never answered: the connection closes when the shim exits, and does not keep it alive.
    Monitor,
    /// Turns the connection into an [`Attachment`](super::Attachment) to the terminal of a workload.
    /// It is closed if there is none.
    Attach {
        pid: i32,
        /// True if the viewer has no terminal that would answer the workload's queries.
        #[serde(default)]
        is_piped: bool,
    },
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Start {
    /// The name of the lease's directory.
    pub(super) lease: String,
    pub(super) tag: Tag,
    pub(super) launch: Launch,
    pub(super) limits: Limits,
    pub(super) log_max_bytes: u64,
    pub(super) record: Record,
}

/// The information that the shim records in the lease about a process.
#[derive(Serialize, Deserialize)]
pub(crate) enum Record {
    Nothing,
    /// The exit status, in `hook.exit`.
    Hook,
    /// These fields and its own in `process.json`, and later the exit status. It also reserves the
    /// ports.
    Workload {
        fields: Map<String, Value>,
        ports: Vec<u16>,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    /// Sent on every connection before its request is read. Without it, the request had no effect.
    Hello {
        version: u32,
    },
    Started(Process),
    /// No program was executed.
    Failed {
        step: Step,
        errno: i32,
    },
    Ended(Ended),
    Synced,
}

/// The part of a start that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Step {
    Setup,
    Workdir,
    User,
    Execute,
}

impl Reply {
    pub(super) fn failed(step: Step, error: &io::Error) -> Self {
        Self::Failed { step, errno: error.raw_os_error().unwrap_or(libc::EIO) }
    }
}

/// Sends one message.
pub(super) fn send(stream: &UnixStream, message: &impl Serialize) -> io::Result<()> {
    json_lines::write(&mut NoSigpipe(stream), message)
}

/// A program that embeds this crate may not ignore SIGPIPE.
struct NoSigpipe<'a>(&'a UnixStream);

impl io::Write for NoSigpipe<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Ok(executor_os::sockets::send(self.0, bytes)?)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
