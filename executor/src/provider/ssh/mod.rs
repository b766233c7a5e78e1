//! Runs nodes on other machines, through SSH.
//!
//! - `link`: the connection to one host.
//! - `remote`: Levelhead's own process on a host, and the provider that talks to it.
//! - `tunnel`: carries the traffic of nodes to and from the driver's machine.
//! - `rented`: the SSH bootstrap for providers that only rent machines.
//! - `factory`, `provider` and the files beside them: the `ssh` provider, for a list of hosts.

mod factory;
mod gather;
mod hosts;
mod images;
pub(crate) mod link;
mod options;
mod provider;
pub(crate) mod remote;
pub(crate) mod rented;
mod storage;
mod tunnel;

pub use factory::SshFactory;
