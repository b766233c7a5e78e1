//! Access to running Pods.

pub(crate) mod archive;
pub(crate) mod exec;
mod exit_report;
pub(crate) mod forward;
pub(crate) mod logs;
pub(crate) mod probe;
pub(crate) mod tunnel;
pub(crate) mod usage;
pub(crate) mod written;
