//! Internal: the calls of the journal that differ between systems.
//!
//! The choice of the back end is here too.
//!
//! `executor-os` has all other such calls, and re-exports these for the crates above it.
//!
//! May depend on: no other crate of the workspace.
#![allow(missing_docs, clippy::missing_errors_doc, reason = "internal")]

pub mod backend;
pub mod files;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;

#[cfg(target_os = "linux")]
pub use linux::{boot_id, lock_holders, machine_id, network_filesystem, since_boot};
#[cfg(target_os = "macos")]
pub use macos::{boot_id, lock_holders, machine_id, network_filesystem, since_boot};

/// True if a process has this id, even a zombie or one of another user.
pub fn process_exists(pid: u32) -> bool {
    let pid = i32::try_from(pid).ok().and_then(rustix::process::Pid::from_raw);
    pid.is_some_and(|pid| rustix::process::test_kill_process(pid) != Err(rustix::io::Errno::SRCH))
}
