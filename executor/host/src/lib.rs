//! Internal: the process that serves one driver's calls on an SSH host.
//!
//! It builds an ordinary `process` provider, and a `docker` provider if that is needed. It uses only
//! their factories. The same program runs as the keeper of the host's standing `orders`.
//!
//! May depend on: `executor-agent-api`, `executor-docker`, `executor-gateway`, `executor-kit`,
//! `executor-os`, `executor-output`, `executor-plugin`, `executor-process`, `executor-proxy`,
//! `executor-remote`, `executor-secret`, `executor-source`, `executor-util`, `executor-volume`,
//! `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod archives;
mod code;
mod directory;
mod effects;
mod hold;
mod journal_copy;
mod orders;
mod providers;
mod queries;
mod restore;
mod server;
mod streams;
mod volumes;

pub use providers::{containers, processes};
pub use server::serve;
