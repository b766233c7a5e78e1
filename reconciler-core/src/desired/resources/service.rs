//! A declared service.

use alloc::string::String;
use core::net::{IpAddr, Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};

use crate::{id::GroupId, time::Millis};

/// The desired state of a service: a TCP address that balances over the ready nodes of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ServiceSpec {
    /// The group whose nodes get the traffic.
    pub group: GroupId,
    /// The name of the nodes' port.
    pub port: String,
    /// The address on the driver's machine. With port 0 a free port is picked once and kept.
    pub listen: SocketAddr,
    /// How long a node's open connections may take to end before it is stopped.
    pub drain: Millis,
}

impl ServiceSpec {
    /// The default of [`Self::drain`].
    pub const DRAIN: Millis = Millis::from_secs(10);

    /// A service on a free loopback port.
    pub const fn new(group: GroupId, port: String) -> Self {
        let listen = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
        Self { group, port, listen, drain: Self::DRAIN }
    }
}
