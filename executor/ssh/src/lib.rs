//! Internal: the `ssh` provider, which runs nodes on a list of hosts.
//!
//! May depend on: `executor-host`, `executor-kit`, `executor-plugin`, `executor-remote`,
//! `executor-util`, `executor-volume`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod factory;
mod former_hosts;
mod gather;
mod hosts;
mod images;
mod options;
mod provider;
mod storage;

pub use factory::SshFactory;
