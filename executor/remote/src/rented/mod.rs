//! The SSH bootstrap: runs one workload on each machine that a provider plugin rents.
//!
//! The driver sees the machine's lease. On the machine, Levelhead has a lease of its own for the
//! *node*, which is created as soon as sshd answers and has the workload's ports.

mod handover;
mod leases;
mod logs;
mod machine;
mod machines;
mod power;
mod provider;
pub mod watchdog;
mod workloads;

pub use provider::PEER_INTERFACE;
pub use provider::{bootstrapped, capabilities};
