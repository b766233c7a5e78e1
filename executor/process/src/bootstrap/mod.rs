//! Starts and stops workloads, and runs their hooks and probes.

pub(crate) mod attach;
pub(crate) mod command;
pub(crate) mod exec;
pub(crate) mod hook;
pub(crate) mod launch;
pub(crate) mod prepare;
pub(crate) mod probe;
pub(crate) mod session;
pub(crate) mod stop;
pub(crate) mod streams;
pub(crate) mod watch;
