//! Nodes on real sshd hosts, each in a network namespace of its own.

mod architectures;
mod attach;
mod clouds;
#[cfg(feature = "docker")]
pub(crate) mod containers;
mod django;
mod driver_host;
mod guides;
mod hosts;
mod laptop;
mod login;
mod provider;
mod releases;
mod rented;
mod restores;
mod site;
mod storage;
pub(crate) mod support;
mod tunnels;
