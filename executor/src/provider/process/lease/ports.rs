//! Assigns the ports of this machine to leases.
//!
//! Ports come from outside the ephemeral range, so no outgoing connection takes one before its node
//! listens. The owner file reserves a port within a run. Between runs, also those of other users, a
//! port is reserved by an abstract Unix socket named after it. The driver holds one for each lease
//! and the shim another for each running workload, and the kernel releases them when these
//! processes exit.

use std::{
    collections::BTreeMap,
    fs,
    hash::{BuildHasher as _, RandomState},
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    ops::RangeInclusive,
    os::fd::OwnedFd,
    path::Path,
    sync::Mutex,
};

use reconciler_core::desired::{NodeSpec, PortSpec};
use rustix::{
    io::Errno,
    net::{self, AddressFamily, SocketAddrUnix, SocketFlags, SocketType},
};

use super::owners::owners;
use crate::{
    host_port::is_in_use,
    provider::{common::mutex::locked, process::error::Problem},
};

/// The ranges to pick from, in order: above and below the usual ephemeral range, and below
/// Kubernetes' node ports.
const RANGES: [RangeInclusive<u16>; 2] = [61_000..=65_535, 10_240..=29_999];
/// Linux's default ephemeral range.
const EPHEMERAL_DEFAULT: RangeInclusive<u16> = 32_768..=60_999;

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
            *slot = Some(ports.map(|port| (*port, claim(*port, "driver").ok())).collect());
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
        let ports = names.iter().cloned().zip(picked.iter().map(|(port, _)| *port)).collect();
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

/// Reserves a running workload's ports for as long as the returned descriptors are open.
pub(crate) fn hold_for_node(ports: &[u16]) -> Vec<OwnedFd> {
    ports.iter().filter_map(|port| claim(*port, "node").ok()).collect()
}

/// Free ports for a program that binds its port at once, and so needs no lasting reservation.
pub(crate) fn free_ports() -> impl Iterator<Item = u16> {
    candidates().filter(|port| matches!(try_port(*port), Ok(Some(_))))
}

/// Every port worth trying, from a random start in each range. Ephemeral ports are the last resort.
fn candidates() -> impl Iterator<Item = u16> {
    let ephemeral = ephemeral_range().unwrap_or(EPHEMERAL_DEFAULT);
    let rotated = |range: RangeInclusive<u16>| {
        let len = range.len().max(1);
        let random = RandomState::new().hash_one(()) >> 32;
        range.cycle().skip(usize::try_from(random).unwrap_or(0) % len).take(len)
    };
    let last_resort = rotated(ephemeral.clone());
    RANGES
        .into_iter()
        .flat_map(rotated)
        .filter(move |port| !ephemeral.contains(port))
        .chain(last_resort)
}

fn ephemeral_range() -> Option<RangeInclusive<u16>> {
    let text = fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok()?;
    let mut bounds = text.split_ascii_whitespace().map(|bound| bound.parse().ok());
    Some(bounds.next()??..=bounds.next()??)
}

/// Reserves `port` if no run has reserved it and no socket is bound to it.
fn try_port(port: u16) -> Result<Option<OwnedFd>, Errno> {
    let reserve = || {
        let reservation = claim(port, "driver")?;
        claim(port, "node")?;
        bound(AddressFamily::INET, &SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)))?;
        match bound(AddressFamily::INET6, &SocketAddr::from((Ipv6Addr::UNSPECIFIED, port))) {
            Err(Errno::ADDRINUSE) => Err(Errno::ADDRINUSE),
            // The machine may have no IPv6.
            Ok(_) | Err(_) => Ok(reservation),
        }
    };
    match reserve() {
        Err(Errno::ADDRINUSE) => Ok(None),
        reserved => reserved.map(Some),
    }
}

fn claim(port: u16, holder: &str) -> Result<OwnedFd, Errno> {
    let name = format!("levelhead/port/{port}/{holder}");
    bound(AddressFamily::UNIX, &SocketAddrUnix::new_abstract_name(name.as_bytes())?)
}

fn bound(family: AddressFamily, address: &impl net::addr::SocketAddrArg) -> Result<OwnedFd, Errno> {
    let socket = net::socket_with(family, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    net::bind(&socket, address).map(|()| socket)
}
