//! Agents that run inside containers.

pub(crate) mod join_failure;
pub(crate) mod lifecycle;
pub(crate) mod static_binary;
