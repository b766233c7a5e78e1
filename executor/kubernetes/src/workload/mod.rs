//! Workloads, and the commands that run before and after them.

pub(crate) mod helper;
pub(crate) mod hook;
pub(crate) mod room;
pub(crate) mod session;
pub(crate) mod watch;
