//! Internal: the `vast` provider, which rents GPU machines on Vast.ai.
//!
//! The service has no idempotency keys. Each instance is therefore labelled with its attempt, and a
//! create whose outcome is unclear is resolved by looking for that label.
//!
//! May depend on: `executor-kit`, `executor-plugin`, `executor-remote`, `executor-secret`,
//! `executor-util`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod api;
mod avoided;
mod cuda;
mod factory;
mod instance;
mod inventory;
mod login;
mod machines;
mod market;
mod no_login;
mod options;
mod overlay;
mod plugin;
mod power;
mod registries;
mod rent;
mod route;
mod wanted;

pub use factory::VastFactory;
