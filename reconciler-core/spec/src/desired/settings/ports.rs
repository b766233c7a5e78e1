//! The numbers and protocols of a node's named ports.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::{
    fmt,
    net::{IpAddr, Ipv6Addr},
    str::FromStr,
};

use crate::desired::NodeSpec;

/// One port of a node, written `[[ADDRESS:]HOST_PORT:]PORT[/udp]`. The default, `auto`, is a TCP
/// port that the provider picks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PortSpec {
    /// The port that the program listens on. `None` if the provider picks it.
    pub port: Option<u16>,
    /// The port on the node's host, if it is fixed. Only one node at a time can have it.
    pub host_port: Option<u16>,
    /// The host address on which a container's port is published. [`Self::EVERY_ADDRESS`] is
    /// written `*`, and `None` is the provider's default.
    pub address: Option<IpAddr>,
    /// True for UDP, and false for TCP.
    pub udp: bool,
}

/// A text is not a valid [`PortSpec`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PortSpecError(&'static str);

impl PortSpec {
    /// All IPv4 and IPv6 addresses of the host.
    pub const EVERY_ADDRESS: IpAddr = IpAddr::V6(Ipv6Addr::UNSPECIFIED);

    /// `tcp` or `udp`.
    pub const fn protocol(&self) -> &'static str {
        if self.udp { "udp" } else { "tcp" }
    }

    /// True if both need the same fixed port of one host.
    pub fn clashes_with(&self, other: &Self) -> bool {
        let overlap = self.address.zip(other.address).is_none_or(|(ours, theirs)| {
            ours == theirs || ours.is_unspecified() || theirs.is_unspecified()
        });
        let same = self.host_port == other.host_port && self.udp == other.udp;
        self.host_port.is_some() && same && overlap
    }

    /// Names the fixed port in a message: `port 53/udp`.
    pub fn describe(&self) -> String {
        let protocol = if self.udp { "/udp" } else { "" };
        format!("port {}{protocol}", self.host_port.or(self.port).unwrap_or_default())
    }
}

impl FromStr for PortSpec {
    type Err = PortSpecError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (text, protocol) = text.trim().split_once('/').unwrap_or((text.trim(), "tcp"));
        let udp = protocol.eq_ignore_ascii_case("udp");
        if !udp && !protocol.eq_ignore_ascii_case("tcp") {
            return Err(PortSpecError("the protocol must be `tcp` or `udp`"));
        }
        let number = |text: &str| match text.parse() {
            _ if matches!(text, "auto" | "") => Ok(None),
            Ok(port @ 1..) => Ok(Some(port)),
            Ok(0) | Err(_) => Err(PortSpecError("a port must be a number from 1 to 65535")),
        };
        let address = |text: &str| match text.trim_matches(['[', ']']) {
            "*" => Ok(Self::EVERY_ADDRESS),
            ip => ip.parse().or(Err(PortSpecError("the address must be an IP address or `*`"))),
        };
        let mut parts = text.rsplitn(3, ':');
        let port = number(parts.next().unwrap_or_default())?;
        let host_port = parts.next().map(number).transpose()?.flatten();
        if port.is_none() && text != "auto" {
            return Err(PortSpecError("it must end with the port that the program listens on"));
        }
        Ok(Self { port, host_port, address: parts.next().map(address).transpose()?, udp })
    }
}

impl fmt::Display for PortSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number =
            |port: Option<u16>| port.map_or_else(|| "auto".into(), |port| port.to_string());
        match self.address {
            Some(Self::EVERY_ADDRESS) => f.write_str("*:")?,
            Some(IpAddr::V6(ip)) => write!(f, "[{ip}]:")?,
            Some(IpAddr::V4(ip)) => write!(f, "{ip}:")?,
            None => {}
        }
        if self.address.is_some() || self.host_port.is_some() {
            write!(f, "{}:", number(self.host_port))?;
        }
        write!(f, "{}{}", number(self.port), if self.udp { "/udp" } else { "" })
    }
}

impl NodeSpec {
    /// The port with this name in `boot.ports`.
    pub fn port(&self, name: &str) -> PortSpec {
        let stored = self.settings_in("ports").find(|(known, _)| *known == name);
        stored.and_then(|(_, text)| text.parse().ok()).unwrap_or_default()
    }

    /// The ports that have a fixed number on the node's host.
    pub fn fixed_ports(&self) -> Vec<PortSpec> {
        let all = self.settings_in("ports").filter_map(|(_, text)| text.parse::<PortSpec>().ok());
        all.filter(|port| port.host_port.is_some()).collect()
    }

    /// The same spec with these numbers and protocols for the names in `boot.ports`.
    #[must_use]
    pub fn with_ports(mut self, ports: &[(String, PortSpec)]) -> Self {
        let set = ports.iter().filter(|(_, port)| *port != PortSpec::default());
        self.set_settings_in("ports", set.map(|(name, port)| (name.clone(), port.to_string())));
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_written_as_they_are_read() {
        let texts = [
            "auto",
            "auto/udp",
            "80",
            "53/udp",
            "8080:80",
            "*:443:443",
            "[::1]:1:2/udp",
            "10.0.0.1:auto:80",
        ];
        for text in texts {
            assert_eq!(text.parse::<PortSpec>().unwrap().to_string(), text);
        }
        for text in ["", "0", "65536", "80/sctp", "http", "80:", "host:1:2", "1-2:3-4", "80:auto"] {
            assert!(text.parse::<PortSpec>().is_err(), "{text}");
        }
    }

    #[test]
    fn ports_clash_only_on_one_address_and_protocol() {
        let clash =
            |a: &str, b: &str| a.parse::<PortSpec>().unwrap().clashes_with(&b.parse().unwrap());
        assert!(clash("80:80", "80:81") && clash("*:80:80", "10.0.0.1:80:80"));
        assert!(!clash("80", "80") && !clash("53:53", "53:53/udp"));
        assert!(!clash("10.0.0.1:80:80", "10.0.0.2:80:80"));
    }
}
