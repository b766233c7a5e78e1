//! The side of the server.

mod access;
mod builds;
mod home;
mod images;
mod leftovers;
mod project;
mod purge;
mod recovery;
mod running_command;
mod secrets;
mod serve;
mod standby;
pub(crate) mod variables;

pub use home::discard_ended_commands;
pub use running_command::RunningCommand;
pub use serve::serve;
pub use variables::{Assignment, VariablesChange, VariablesRequest};
