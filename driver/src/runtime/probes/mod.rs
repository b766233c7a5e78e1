//! Schedules and runs health probes.

pub(crate) mod join;
pub(crate) mod log_tail;
pub(crate) mod run;
pub(crate) mod schedule;
pub(crate) mod via_agent;
