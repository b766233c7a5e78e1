//! Internal: loads and validates the config file (`cluster.toml`).
//!
//! [`load`] turns a file into a shape, or reports every problem with its location. This is the only
//! module that parses the user's TOML. `reconciler-core` decides what a shape means, and the event
//! loop decides when to apply it.
//!
//! May depend on: `checkpoint`, `driver-syntax`, `executor-plugin`, `executor-secret`,
//! `executor-source`, `executor-util`, `executor-volume`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod applied;
mod assemble;
mod base_images;
pub mod calendar;
mod compare;
mod convert;
pub mod cron;
mod declared;
mod defaults;
pub mod delivered;
mod development;
pub mod driver_host;
#[doc(hidden)]
pub mod fingerprints;
pub mod inputs;
mod load;
mod orphans;
mod private_files;
mod registry;
mod replace_after;
mod run_settings;
pub mod run_variables;
mod salvage;
mod schema;
pub mod sections;
mod starter;
mod startup;
pub mod validate;
mod writeback;

use driver_syntax::diagnostics;

pub use applied::{absolute_path, keeping_release};
pub use base_images::{BaseImages, instructions};
pub use compare::{differs, file_revisions, revised, revisions};
pub use convert::{
    render::render,
    stand_in,
    upgrade::{UpgradeError, upgrade},
};
pub use diagnostics::{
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
pub use registry::ProviderRegistry;
pub use salvage::providers_for;
pub use schema::json_schema;
pub use sections::{
    agent::AgentListenConfig,
    boot::sync::SyncRule,
    build::Build,
    provider::ProviderDecl,
    resources::services::ascii_domain,
    store::{StoreConfig, StoreKind},
};
pub use starter::{local_starter, starter};
pub use startup::Startup;
pub use validate::provider_support::ProviderSupport;
pub use writeback::{WriteBackError, with_counts, with_counts_for};
