//! Internal: the `process` provider, which runs nodes as local processes.
//!
//! - `lease`: a lease is a directory with an owner file and reserved ports.
//! - `bootstrap`: starts and stops workloads, and runs verify commands, hooks and probes.
//! - `shim`: the parent of all nodes. It outlives the driver, writes the `logs` and records exit
//!   statuses.
//! - `tree`: finds and stops all descendants of a workload.
//! - `data`: the slot directories that outlive leases.
//! - `source`: the directories of `boot.source`, and `boot.setup`.
//! - `volume`: the directories of declared volumes.
//! - `os`: the identity, exit status and user of a workload.
//!
//! May depend on: `executor-agent-api`, `executor-kit`, `executor-logs`, `executor-os`,
//! `executor-output`, `executor-plugin`, `executor-secret`, `executor-source`, `executor-util`,
//! `executor-volume`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod bootstrap;
mod context;
mod data;
mod entry;
mod error;
mod factory;
mod lease;
mod logs;
mod os;
mod plugin;
mod provider;
mod shim;
mod source;
mod tree;
mod volume;

pub use factory::ProcessFactory;
pub use provider::ProcessProvider;
