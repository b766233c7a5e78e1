//! Tests of the reconciler core through its public API.

mod cost;
mod desired;
mod drift;
mod explain;
mod fold;
mod hooks;
mod hosts;
mod inventory;
mod leadership;
mod lifecycle;
mod model;
mod ownership;
mod placement;
mod plan;
mod probes;
mod properties;
mod releases;
mod resources;
mod restart_budget;
mod retries;
mod rollout;
mod rules;
mod run;
mod saga;
mod support;
mod values;
