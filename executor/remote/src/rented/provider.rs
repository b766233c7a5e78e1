//! Joins a plugin that only rents machines with the SSH bootstrap.

use std::sync::Arc;

use executor_plugin::{Capabilities, CompositeProvider, Provider, ProviderEnv, ProviderPlugin};

use super::{leases::Leases, machines::Machines, workloads::SshBootstrap};
use crate::link::SshOptions;

/// The entry of a lease that names the interface on which the machines of a group reach each other.
pub const PEER_INTERFACE: &str = "peer_interface";

/// A provider that runs a process on each machine of `renter`.
///
/// The endpoint that `renter` reports is the SSH address: its host, and its port `ssh` if it has
/// one. The lease's entry `ssh_user` names the user. If `renter` reports that the workload has
/// exited, the machine is not asked.
pub fn bootstrapped(
    renter: Arc<dyn ProviderPlugin>,
    options: SshOptions,
    env: &ProviderEnv,
) -> Arc<dyn Provider> {
    let machines = Arc::new(Machines::new(options, env));
    let leases = Leases::new(renter, Arc::clone(&machines));
    Arc::new(CompositeProvider::new(Arc::new(leases), Arc::new(SshBootstrap(machines))))
}

/// The capabilities of [`bootstrapped`], given those of the plugin that rents.
pub fn capabilities(renter: Capabilities) -> Capabilities {
    Capabilities { hooks: true, probes: true, agents: true, secrets: true, ..renter }
}
