//! Tests whether a port of this machine is taken.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket},
};

use reconciler_core::desired::PortSpec;

fn bind(address: IpAddr, port: u16, udp: bool) -> io::Result<()> {
    let address = (address, port);
    if udp { UdpSocket::bind(address).map(drop) } else { TcpListener::bind(address).map(drop) }
}

/// True if a socket is bound to the port. A port that this user may not bind is not known to be.
pub fn is_in_use(address: IpAddr, port: u16, udp: bool) -> bool {
    let is_taken = |address| {
        bind(address, port, udp).is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
    };
    // The machine may have no IPv6, or keep it apart from IPv4.
    is_taken(address)
        || (address == PortSpec::EVERY_ADDRESS && is_taken(Ipv4Addr::UNSPECIFIED.into()))
}
