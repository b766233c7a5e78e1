//! Settings of nodes, groups and the cluster that have no field in the released types.

pub(crate) mod attachments;
pub(crate) mod autoscale;
pub mod code;
pub(crate) mod container;
mod env_values;
pub(crate) mod failed_updates;
mod files;
pub(crate) mod group;
pub mod job;
pub(super) mod limits;
mod live_edits;
pub(super) mod migration;
pub(crate) mod node;
pub(crate) mod notify;
mod one_off;
pub(crate) mod origin;
pub(crate) mod ports;
mod provider;
pub(crate) mod provider_defaults;
pub mod releases;
pub(crate) mod run;
pub(crate) mod shape;
pub(crate) mod signal;
mod stored;
pub(crate) mod supply;
