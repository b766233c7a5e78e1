//! The console in a real terminal.

pub(crate) mod disruptions;
pub(crate) mod session;
pub(crate) mod tmux;
pub(crate) mod tools;
