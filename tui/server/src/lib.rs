//! Internal: the command line's part in `[driver] host`. It loads files, asks, prints, builds and
//! installs units for [`driver_server`], which makes all decisions.
//!
//! - `checkout`, `terminal`: on the person's machine.
//! - `serve`, `remote_command`: on the server, in the two SSH sessions of a command.
//! - `front_end`: the parts that both machines need.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-controller`, `driver-protocol`,
//! `driver-sections`, `driver-server`, `executor-plugin`, `executor-remote`, `executor-util`,
//! `reconciler-core`, `tui-release`, `tui-session`, `tui-systemd`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod checkout;
mod front_end;
mod remote_command;
mod serve;
mod terminal;

pub use checkout::{Checkout, Forwarded};
pub use driver_server::{
    Assignment, CommandLine, Deploy, Direction, Kind, ResetFlags, RunningCommand, VariablesRequest,
    discard_ended_commands, remote_command::moved_to,
};
pub use remote_command::{
    Entered, before_change, enter, is_outdated, prepare_variables, restore_images, running,
    upgrade_driver,
};
pub use serve::serve;
