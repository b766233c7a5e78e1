//! Internal: loads a config file (`cluster.toml`) into a shape.
//!
//! [`load`] assembles the file from its overlays, templates and variables, has `driver-sections` parse
//! its tables, and validates the result. It reports every problem with its location. The tables that a
//! driver reads only at its start are here: `[agent]`, `[driver]` and `[store]`.
//!
//! `reconciler-core` decides what a shape means, and the event loop decides when to apply it.
//!
//! May depend on: `checkpoint`, `driver-sections`, `driver-syntax`, `executor-plugin`,
//! `executor-secret`, `executor-source`, `executor-util`, `executor-volume`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod agent;
mod applied;
mod assemble;
mod base_images;
mod compare;
mod convert;
mod declared;
mod defaults;
pub mod delivered;
mod development;
pub mod driver_host;
mod findings;
#[doc(hidden)]
pub mod fingerprints;
pub mod inputs;
mod load;
mod private_files;
pub mod run_variables;
mod salvage;
mod schema;
mod starter;
mod startup;
mod store;
pub mod validate;
mod writeback;

pub use agent::AgentListenConfig;
pub use applied::{absolute_path, keeping_release};
pub use base_images::{BaseImages, instructions};
pub use compare::{differs, file_revisions, revised, revisions};
pub use convert::{
    render::render,
    stand_in,
    upgrade::{UpgradeError, upgrade},
};
pub use driver_syntax::diagnostics::{
    diagnostic::Diagnostic,
    render::{ConfigError, PlaceView, ProblemView, Problems, SHOWN_MAX},
    suggest::nearest,
};
pub use driver_syntax::parse;
pub use inputs::Inputs;
pub use load::{
    Confirm, FORMAT_VERSION, Loaded, OnEdit, Resolved, check, identify, identify_with, load,
    resolve,
};
pub use parse::{
    quantity::parse_duration,
    source::{FILE_BYTES_MAX, ReadError, Source, read},
};
pub use salvage::providers_for;
pub use schema::json_schema;
pub use starter::{local_starter, starter};
pub use startup::Startup;
pub use store::{StoreConfig, StoreKind};
pub use validate::provider_support::ProviderSupport;
pub use writeback::{WriteBackError, with_counts, with_counts_for};
