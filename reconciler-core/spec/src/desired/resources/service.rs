//! A declared service.

use alloc::{string::String, vec};
use core::net::{IpAddr, Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};

use super::{
    ingress::HttpRoute,
    keys::{Keys, duration, flag, text},
};
use crate::{desired::PortSpec, id::GroupId, time::Millis};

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
    /// Limits HTTP requests to `drain` too, even if that is the default. Any other `drain` does so anyway.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub limit_requests: bool,
    /// How long a connection may be silent before it is closed. By default there is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_timeout: Option<Millis>,
    /// True if each connection to a node starts with a PROXY header that names the client.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub proxy_protocol: bool,
    /// The requests that it gets from the ingress.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<HttpRoute>,
}

impl ServiceSpec {
    /// The default of [`Self::drain`].
    pub const DRAIN: Millis = Millis::from_secs(10);
    /// How long an unanswered HTTP request may take, unless the file sets `drain`.
    const REQUEST_DRAIN: Millis = Millis::from_secs(300);

    /// A service on a free loopback port.
    pub const fn new(group: GroupId, port: String) -> Self {
        let listen = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
        Self {
            group,
            port,
            listen,
            drain: Self::DRAIN,
            limit_requests: false,
            idle_timeout: None,
            proxy_protocol: false,
            http: None,
        }
    }

    /// The longest drain, which is that of an unanswered HTTP request.
    #[doc(hidden)]
    pub fn drain_limit(&self) -> Millis {
        let is_default = self.drain == Self::DRAIN && !self.limit_requests;
        if is_default { Self::REQUEST_DRAIN } else { self.drain }
    }

    /// True if visitors must pass `basic_auth`.
    #[doc(hidden)]
    pub fn has_login(&self) -> bool {
        self.http.as_ref().is_some_and(|http| http.options.basic_auth.is_some())
    }

    /// Its address, as a fixed port of the driver's machine.
    #[doc(hidden)]
    pub fn port_spec(&self) -> PortSpec {
        let host_port = Some(self.listen.port()).filter(|port| *port > 0);
        PortSpec { address: Some(self.listen.ip()), host_port, ..PortSpec::default() }
    }

    pub(super) fn keys(&self) -> Keys {
        let Self { group, port, listen, drain, limit_requests, idle_timeout, proxy_protocol, http } =
            self;
        let mut keys = vec![
            ("group", Some(text(group))),
            ("port", Some(text(port))),
            ("listen", Some(text(listen))),
            ("drain", Some(duration(*drain))),
            ("drain.requests", limit_requests.then(|| duration(*drain))),
            ("idle_timeout", idle_timeout.map(duration)),
            ("proxy_protocol", flag(*proxy_protocol)),
        ];
        keys.extend(http.iter().flat_map(HttpRoute::keys));
        keys
    }
}
