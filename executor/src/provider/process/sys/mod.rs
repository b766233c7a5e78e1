//! Safe wrappers around system calls that have no safe interface. All unsafe code of the project is
//! in this folder.
#![expect(unsafe_code, reason = "these calls have no safe interface")]

mod accounts;
mod entry;
mod fork;
#[cfg(target_env = "gnu")]
mod name_service;
mod reactor;
mod signals;

pub(super) use accounts::{Account, account, group_id, groups_of, switch_user};
pub(super) use entry::{PROXY_MODE, SHIM_VAR, can_reexecute, close_inherited, fork_shim};
pub(super) use fork::{SingleThread, execute, exit_now};
pub(super) use reactor::watchable;
pub(crate) use signals::signal_from;
pub(super) use signals::{block_signals, unblock_signals};
