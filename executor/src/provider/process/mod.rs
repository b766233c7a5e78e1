//! Nodes as processes of this machine.
//!
//! A lease is a directory with an owner file (`lease`, `files`, `records`, `owners`), its `ports` and the slot's `data`.
//! Every process is described by `prepare` and started by the `shim`, which outlives the driver, writes the `logs` and
//! records exit statuses. A workload (`session`) is recognised by more than its process id (`identity`), watched without
//! polling (`watch`), and stopped with all its descendants (`stop`, `tree`). Verify commands, hooks and probes run to
//! their end (`command`). `look` inspects leases, and `fence` refuses a stale driver.

mod command;
mod data;
mod descriptors;
mod ending;
mod errands;
mod factory;
mod fence;
mod files;
mod ground;
mod hook;
mod identity;
mod kept;
mod launch;
mod lease;
mod logs;
mod look;
mod owners;
mod ports;
mod prepare;
mod probe;
mod problem;
mod provider;
mod records;
mod rests;
mod rotation;
mod session;
mod shim;
mod stop;
mod sweep;
mod sys;
mod tree;
mod user;
mod watch;

pub use factory::ProcessFactory;
pub use provider::ProcessProvider;
pub(crate) use {
    ending::DAEMONIZED,
    sys::signal_from,
    tree::{Role, Tag},
};
