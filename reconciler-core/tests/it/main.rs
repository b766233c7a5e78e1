//! The laws and tables of the pure part, proved from outside by its public surface alone.

mod desired;
mod drift;
mod explain;
mod fold;
mod hooks;
mod inventory;
mod lifecycle;
mod model;
mod ownership;
mod plan;
mod probes;
mod properties;
mod retries;
mod rollout;
mod rules;
mod saga;
mod support;
mod values;
