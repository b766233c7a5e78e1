//! Workloads that run under an agent.

pub(crate) mod lifecycle;
pub(crate) mod requests;
