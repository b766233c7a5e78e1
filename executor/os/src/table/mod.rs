//! Reads the kernel's table of processes, for which POSIX has no call.

mod entry;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
mod search;

pub use entry::{Memory, Stat};
#[cfg(target_os = "linux")]
pub use linux::*;
#[cfg(target_os = "macos")]
pub use macos::*;
pub use search::{helpers_named, live_processes, settled_environment};
