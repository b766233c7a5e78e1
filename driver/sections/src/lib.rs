//! Internal: parses each table of the config file.
//!
//! A table has one file or folder. `run` has those that apply to the whole run, and `resources` the
//! volumes, networks and services. A parser reports each problem at its place in the file and goes on.
//! `driver-config` calls the parsers in order, and checks the shape that they yield.
//!
//! May depend on: `driver-calendar`, `driver-syntax`, `executor-plugin`, `executor-secret`,
//! `executor-source`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod autoscale;
pub mod boot;
pub mod build;
pub mod capacity;
pub mod container;
mod dependencies;
mod experiment;
pub mod group;
mod hooks;
pub mod job;
pub mod parsed_group;
pub mod placement;
mod policy;
mod probes;
pub mod provider;
pub mod provider_settings;
mod registry;
pub mod resources;
pub mod run;
mod schedule;
mod shape;
mod update;
pub mod values;

pub use boot::sync::SyncRule;
pub use build::Build;
pub use provider::ProviderDecl;
pub use registry::ProviderRegistry;
pub use resources::services::ascii_domain;
