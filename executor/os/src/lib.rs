//! Internal: everything that differs between operating systems.
//!
//! There are two back ends, which [`backend`] chooses between. That of Linux uses pidfds, cgroups,
//! epoll and a subreaper. The portable one uses POSIX, and reads only the process [`table`] and a few
//! facts about the machine in each kernel's own way. Unsafe code is in [`sys`].
//!
//! May depend on: `checkpoint-os`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]
#![cfg_attr(
    not(target_os = "linux"),
    expect(unused_variables, reason = "some arguments are only for the Linux path")
)]

pub mod cgroup;
pub mod descendants;
pub mod executable;
pub mod fd_limit;
pub mod files;
pub mod held;
pub mod identity;
#[cfg(target_os = "linux")]
mod inotify;
pub mod limits;
pub mod listeners;
pub mod login;
pub mod machine;
pub mod mark_file;
pub mod pipes;
pub mod ports;
pub mod quota;
pub mod sockets;
pub mod sys;
pub mod table;
pub mod tag;
pub mod watch_file;

pub use checkpoint_os::{backend, process_exists};
