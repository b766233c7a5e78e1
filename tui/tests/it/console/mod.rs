//! The console in a real terminal.

pub(crate) mod disruptions;
mod features;
pub(crate) mod session;
pub(crate) mod tmux;
pub(crate) mod tools;
