//! One file per table of the config file.

pub mod agent;
pub(crate) mod autoscale;
pub(crate) mod boot;
pub(crate) mod budget;
pub mod build;
pub(crate) mod capacity;
pub(crate) mod container;
pub(crate) mod dependencies;
mod experiment;
pub(crate) mod group;
pub(crate) mod guardrail;
pub(crate) mod hooks;
pub(crate) mod job;
pub(crate) mod limits;
pub(crate) mod maintenance;
pub(crate) mod notify;
pub(crate) mod parsed_group;
pub(crate) mod placement;
pub(crate) mod policy;
pub(crate) mod probes;
pub mod provider;
pub(crate) mod provider_settings;
pub(crate) mod resources;
pub(crate) mod retention;
pub(crate) mod schedule;
pub(crate) mod shape;
pub(crate) mod store;
pub(crate) mod supply;
pub(crate) mod update;

pub(crate) use driver_syntax::keys;
