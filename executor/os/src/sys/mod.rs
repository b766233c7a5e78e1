//! Safe wrappers around system calls that have no safe interface.
#![expect(unsafe_code, reason = "these calls have no safe interface")]

mod accounts;
#[cfg(target_os = "linux")]
mod epoll;
mod fifo;
mod fork;
mod helper;
#[cfg(target_os = "linux")]
pub(crate) mod linux;
#[cfg(target_os = "macos")]
pub(crate) mod macos;
#[cfg(target_env = "gnu")]
mod name_service;
mod poller;
mod reactor;
mod signals;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod vfork;

pub use accounts::{Account, account, group_id, groups_of, switch_user};
pub use fifo::make_fifo;
pub use fork::{Program, SingleThread, exit_now};
pub use helper::{
    GATEWAY_MODE, PROXY_MODE, SHIM_VAR, close_inherited, helper_command, helper_mode, is_watchdog,
    prepare_runtime, runs_on_start, withhold_inherited,
};
pub use poller::{Poller, poller};
pub(crate) use reactor::watchable;
pub use signals::{block_signals, ignore_hangup, ignores_hangup, signal_from, unblock_signals};
