//! A port of a container, as its label records it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use bollard::models::PortBinding;
use reconciler_model::desired::PortSpec;
use serde::{Deserialize, Serialize};

/// One port of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortPair {
    /// The container port.
    pub inside: u16,
    /// The host port.
    pub outside: u16,
    /// The host address, if it is not the provider's `publish`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub udp: bool,
}

impl PortPair {
    /// The container port as the engine names it: `80/tcp`.
    pub fn key(&self) -> String {
        format!("{}/{}", self.inside, if self.udp { "udp" } else { "tcp" })
    }

    /// The address on which the host listens. Every address is shown as `0.0.0.0`.
    pub(crate) fn on_host(&self, publish: IpAddr) -> SocketAddr {
        if self.address == Some(PortSpec::EVERY_ADDRESS) {
            return (Ipv4Addr::UNSPECIFIED, self.outside).into();
        }
        (self.address.unwrap_or(publish), self.outside).into()
    }

    /// The engine's binding on the host. An empty address is every address.
    pub fn binding(&self, publish: IpAddr) -> PortBinding {
        let address = self.address.unwrap_or(publish);
        let is_every = self.address == Some(PortSpec::EVERY_ADDRESS);
        let host_ip = Some(if is_every { String::new() } else { address.to_string() });
        PortBinding { host_ip, host_port: Some(self.outside.to_string()) }
    }
}
