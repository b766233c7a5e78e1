//! Schedules and runs health probes.

mod log_tail;
pub(crate) mod run;
pub(crate) mod schedule;
mod via_agent;
