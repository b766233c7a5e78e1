//! Internal: the `docker` provider's client for one Docker Engine.
//!
//! - `host` chooses the engine, and `transport` connects to it.
//! - `client` negotiates the API version and keeps deadlines. `requests` has the common requests.
//! - `container` reads what the engine reports of a container, with the labels that identify it.
//! - `error` turns failed requests into failed effects.
//! - `fence_file` records the highest fence in any label.
//!
//! May depend on: `executor-kit`, `executor-plugin`, `executor-util`, `executor-volume`,
//! `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod client;
pub mod container;
mod decode;
pub mod error;
pub mod fence_file;
pub mod host;
mod platform;
mod requests;
mod transport;
mod version;

pub use client::Engine;
pub use platform::Platform;
