//! Internal: the `kubernetes` provider's client for one namespace of an API server.
//!
//! - `connect` chooses the cluster, and signs in.
//! - `client` sends requests within a time limit, and `meta` has the metadata that they need.
//! - `error` turns failed requests into failed effects.
//!
//! May depend on: `executor-util`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod client;
pub mod connect;
pub mod error;
pub mod meta;
