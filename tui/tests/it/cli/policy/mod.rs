//! Policies in the config file: capacity, gates, guardrails, hooks and updates.

pub(crate) mod capacity;
pub(crate) mod gates;
pub(crate) mod guardrails;
pub(crate) mod hooks;
pub(crate) mod rollout;
