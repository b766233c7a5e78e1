//! Assigns the ports of this machine to leases.
//!
//! The owner file reserves a port within a run, and [`claim`] between runs.

use std::{collections::BTreeMap, net::Ipv4Addr, os::fd::OwnedFd, path::Path, sync::Mutex};

use executor_os::ports::{candidates, claim, is_in_use, try_port};
use executor_util::mutex::locked;
use reconciler_model::{
    desired::{NodeSpec, PortSpec},
    tree::CollectTree as _,
};
use rustix::io::Errno;

use super::owners::owners;
use crate::error::Problem;

/// The ports of this provider's leases with the driver's reservations; read from the owner files at
/// first use.
#[derive(Debug, Default)]
pub(crate) struct Ports(Mutex<Option<BTreeMap<u16, Option<OwnedFd>>>>);

impl Ports {
    /// Reserves one port for each name: its fixed one in `spec`, or any free one.
    pub(crate) fn reserve(
        &self,
        names: &[String],
        spec: &NodeSpec,
        state_dir: &Path,
    ) -> Result<BTreeMap<String, u16>, Problem> {
        if names.is_empty() {
            return Ok(BTreeMap::new());
        }
        let mut slot = locked(&self.0);
        if slot.is_none() {
            let owners = owners(state_dir)?.readable;
            let ports = owners.iter().flat_map(|owner| owner.ports.values());
            *slot = Some(ports.map(|port| (*port, claim(*port, "driver").ok())).collect_tree());
        }
        let taken = slot.get_or_insert_default();
        let fixed: Vec<_> = spec.fixed_ports().iter().filter_map(|port| port.host_port).collect();
        let mut candidates =
            candidates().filter(|port| !taken.contains_key(port) && !fixed.contains(port));
        let mut pick = |wanted: PortSpec| {
            if let Some(port) = wanted.host_port {
                // Otherwise a probe could pass because of the other program.
                let is_free = !is_in_use(Ipv4Addr::LOCALHOST.into(), port, wanted.udp);
                let in_use = || Problem::PortInUse(wanted.describe());
                return is_free.then(|| (port, claim(port, "driver").ok())).ok_or_else(in_use);
            }
            let found = candidates
                .by_ref()
                .filter(|port| !wanted.udp || !is_in_use(PortSpec::EVERY_ADDRESS, *port, true))
                .find_map(|port| Some(try_port(port).transpose()?.map(|fd| (port, Some(fd)))));
            let found = found.unwrap_or(Err(Errno::AGAIN));
            found.map_err(|errno| Problem::io("find a free port on", "127.0.0.1")(errno.into()))
        };
        let picked =
            names.iter().map(|name| pick(spec.port(name))).collect::<Result<Vec<_>, _>>()?;
        let ports = names.iter().cloned().zip(picked.iter().map(|(port, _)| *port)).collect_tree();
        taken.extend(picked);
        Ok(ports)
    }

    /// Frees the ports of a lease that is gone.
    pub(crate) fn free(&self, ports: &BTreeMap<String, u16>) {
        if let Some(taken) = locked(&self.0).as_mut() {
            for port in ports.values() {
                taken.remove(port);
            }
        }
    }
}
