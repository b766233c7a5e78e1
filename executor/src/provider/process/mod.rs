//! The `process` provider, which runs nodes as local processes.
//!
//! - `lease`: a lease is a directory with an owner file and reserved ports.
//! - `bootstrap`: starts and stops workloads, and runs verify commands, hooks and probes.
//! - `shim`: the parent of all nodes. It outlives the driver, writes the `logs` and records exit
//!   statuses.
//! - `proxy`: starts the proxy of a service, which outlives the driver in the same way.
//! - `tree`: finds and stops all descendants of a workload.
//! - `data`: the slot directories that outlive leases.
//! - `volume`: the directories of declared volumes.
//! - `os` and `sys`: Linux primitives.

pub(crate) mod bootstrap;
mod context;
mod data;
mod error;
mod factory;
mod lease;
mod logs;
pub(crate) mod os;
mod plugin;
mod provider;
pub(crate) mod proxy;
mod shim;
mod sys;
mod tree;
mod volume;

pub use factory::ProcessFactory;
pub(crate) use os::exit_status::DAEMONIZED;
pub use provider::ProcessProvider;
pub(crate) use sys::signal_from;
pub(crate) use tree::{Role, Tag};
