//! Runs nodes on other machines, through SSH.
//!
//! - `link`: the connection to one host.
//! - `remote`: Levelhead's own process on a host, and the provider that talks to it.
//! - `factory`, `provider` and the files beside them: the `ssh` provider, for a list of hosts.

mod factory;
mod gather;
mod hosts;
pub(crate) mod link;
mod options;
mod provider;
pub(crate) mod remote;
mod storage;

pub use factory::SshFactory;
