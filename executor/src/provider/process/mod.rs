//! Nodes as processes of this machine.
//!
//! A lease is a directory with an owner file (`lease`, `files`, `records`, `owners`), its `ports` and the slot's `data`.
//! Every process is described by `prepare` and started by the `shim`, which outlives the driver, writes the `logs` and
//! records exit statuses. A workload (`session`) is recognised by more than its process id (`identity`), watched without
//! polling (`watch`), and stopped with all its descendants (`stop`, `tree`). Verify commands, hooks and probes run to
//! their end (`command`). `look` inspects leases, and `fence` refuses a stale driver.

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
mod shim;
mod sys;
mod tree;

pub use factory::ProcessFactory;
pub(crate) use os::exit_status::DAEMONIZED;
pub use provider::ProcessProvider;
pub(crate) use sys::signal_from;
pub(crate) use tree::{Role, Tag};
