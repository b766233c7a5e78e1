//! The machines of a run.

use alloc::{vec, vec::Vec};

use crate::{desired::ClusterShape, observed::gateways::Machine};

/// The driver's machine and the declared hosts.
pub fn watched_machines(desired: &ClusterShape) -> Vec<Machine> {
    let mut machines = vec![Machine::Driver];
    for (provider, pool) in &desired.placement().pools {
        machines
            .extend(pool.sites.keys().map(|host| Machine::Host(provider.clone(), host.clone())));
    }
    machines
}
