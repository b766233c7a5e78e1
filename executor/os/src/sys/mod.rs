//! Safe wrappers around system calls that have no safe interface.
#![expect(unsafe_code, reason = "these calls have no safe interface")]

mod accounts;
mod fork;
mod helper;
#[cfg(target_env = "gnu")]
mod name_service;
mod reactor;
mod signals;
mod vfork;

pub use accounts::{Account, account, group_id, groups_of, switch_user};
pub use fork::{Program, SingleThread, exit_now};
pub use helper::{
    GATEWAY_MODE, PROXY_MODE, SHIM_VAR, close_inherited, helper_mode, prepare_runtime,
    runs_on_start, withhold_inherited,
};
pub use reactor::watchable;
pub use signals::{block_signals, signal_from, unblock_signals};
