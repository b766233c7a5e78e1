//! Policies in the config file: budgets, capacity, gates, guardrails, hooks, placement and updates.

mod budget;
pub(crate) mod capacity;
mod caution;
pub(crate) mod gates;
mod gpus;
pub(crate) mod guardrails;
mod hazards;
pub(crate) mod hooks;
pub(crate) mod maintenance;
mod parallelism;
mod placement;
pub(crate) mod rollout;
mod schedules;
