//! Finds the network interface over which the nodes of a group reach each other.

use std::{
    collections::BTreeMap,
    fs,
    net::{IpAddr, Ipv4Addr, ToSocketAddrs as _, UdpSocket},
};

/// The variable with the address of the first node of a group with `together`.
pub const FIRST_ADDRESS_VAR: &str = "LEVELHEAD_FIRST_ADDRESS";
/// Without these, gloo offers the address of the machine's name, which is often on loopback, and
/// NCCL takes the first interface.
pub const INTERFACE_VARS: [&str; 2] = ["GLOO_SOCKET_IFNAME", "NCCL_SOCKET_IFNAME"];

/// The interface, the network and the mask of each IPv4 route.
fn routes(table: &str) -> impl Iterator<Item = (&str, u32, u32)> {
    table.lines().filter_map(|line| {
        let fields: Vec<_> = line.split_whitespace().collect();
        let number = |at: usize| u32::from_str_radix(fields.get(at)?, 16).ok().map(u32::from_be);
        Some((*fields.first()?, number(1)?, number(7)?))
    })
}

fn table() -> String {
    fs::read_to_string("/proc/net/route").unwrap_or_default()
}

fn towards(table: &str, address: Ipv4Addr) -> Option<&str> {
    let fitting = routes(table).filter(|(_, network, mask)| address.to_bits() & mask == *network);
    fitting.min_by_key(|(.., mask)| mask.count_zeros()).map(|(name, ..)| name)
}

/// This machine's address on `interface`.
pub fn address_on(interface: &str) -> Option<IpAddr> {
    let table = table();
    let (_, network, _) = routes(&table).find(|(name, _, mask)| *name == interface && *mask > 0)?;
    // This only looks up the route. Nothing is sent.
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((Ipv4Addr::from_bits(network | 1), 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Names the interface that leads to the first node, unless `env` names one.
pub fn add_to(env: &mut BTreeMap<String, String>) {
    let Some(first) = env.get(FIRST_ADDRESS_VAR) else { return };
    let mut addresses = (first.as_str(), 0).to_socket_addrs().into_iter().flatten();
    let address =
        addresses.find_map(|it| if let IpAddr::V4(ip) = it.ip() { Some(ip) } else { None });
    if let Some(name) = address.and_then(|address| towards(&table(), address).map(str::to_owned)) {
        for variable in INTERFACE_VARS {
            env.entry(variable.to_owned()).or_insert_with(|| name.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn most_specific_route_decides() {
        let table = "Iface Destination Gateway Flags RefCnt Use Metric Mask\n\
                     eth1 00000000 010011AC 0003 0 0 0 00000000\n\
                     eth0 0001000A 00000000 0001 0 0 0 00FFFFFF\n";
        assert_eq!(super::towards(table, [10, 0, 1, 7].into()), Some("eth0"));
        assert_eq!(super::towards(table, [10, 0, 2, 7].into()), Some("eth1"));
    }
}
