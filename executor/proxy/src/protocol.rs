//! The messages of the control socket. A connection carries one request and one reply, each a line
//! of JSON.
//!
//! A proxy outlives upgrades of the driver, so fields may be added but never changed.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use reconciler_model::{
    desired::ServiceSpec,
    id::{Fence, Uuid},
    time::Millis,
};
use serde::{Deserialize, Serialize};

/// The nodes that get new connections.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    /// Orders tables, so that one which is delivered late is ignored.
    pub version: (Fence, u64),
    /// How long a connection waits while no node accepts it.
    pub wait_ms: u64,
    /// True while the first node is started on demand. An HTTP request then waits as long too.
    #[serde(default)]
    pub is_waking: bool,
    /// How long a connection may be silent.
    #[serde(default)]
    pub idle_ms: Option<u64>,
    /// True if each connection to a node starts with a PROXY header.
    #[serde(default)]
    pub proxy_protocol: bool,
    pub nodes: Vec<Route>,
}

/// One node of a [`Table`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    pub attempt: Uuid,
    /// The slot, for the log.
    pub name: String,
    pub host: String,
    pub port: u16,
    /// Set if a relay, such as Docker's, accepts connections for the node: the time that it may
    /// take to close one that nothing listens for.
    pub relay_ms: Option<u64>,
    /// True if a probe has reached the node over the network.
    pub probed: bool,
    /// For a gateway: the other host on which the address is valid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub via: Option<String>,
}

/// How long after a node has left the table its connections are waited for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainLimits {
    /// For every connection, including those that may never end by themselves.
    pub limit_ms: u64,
    /// For an HTTP request that is still being answered, if that is longer.
    #[serde(default)]
    pub request_limit_ms: u64,
}

impl DrainLimits {
    pub fn of(service: &ServiceSpec) -> Self {
        Self { limit_ms: service.drain.get(), request_limit_ms: service.drain_limit().get() }
    }

    /// The same limit for requests as for streams.
    pub const fn uniform(limit: Millis) -> Self {
        Self { limit_ms: limit.get(), request_limit_ms: 0 }
    }

    /// The longer limit of each kind.
    #[must_use]
    pub fn merged(self, other: Self) -> Self {
        Self {
            limit_ms: self.limit_ms.max(other.limit_ms),
            request_limit_ms: self.request_limit_ms.max(other.request_limit_ms),
        }
    }

    pub const fn of_streams(self) -> Duration {
        Duration::from_millis(self.limit_ms)
    }

    pub fn longest(self) -> Duration {
        Duration::from_millis(self.limit_ms.max(self.request_limit_ms))
    }
}

/// The ready nodes, for the DNS server. All names are in lower case.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Zone {
    /// Orders zones, so that one which is delivered late is ignored.
    pub(crate) version: (Fence, u64),
    pub(crate) domain: String,
    /// Every declared group.
    pub(crate) groups: BTreeMap<String, Vec<ZoneNode>>,
}

/// One node of a [`Zone`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ZoneNode {
    pub(crate) slot: String,
    pub(crate) host: String,
    /// Each port under its labels, such as `_http._tcp`, with the node's first port first.
    pub(crate) ports: Vec<(String, u16)>,
}

/// A request to a proxy.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) fence: Fence,
    /// Applied before the command.
    pub(crate) table: Option<Table>,
    /// Likewise.
    #[serde(default)]
    pub(crate) zone: Option<Zone>,
    pub(crate) command: Command,
    /// For `Listen`: something of the run is about to free the port, so the proxy waits for it.
    #[serde(default)]
    pub(crate) awaits_port: bool,
    /// For `Drain`: the sender understands [`Reply::CutOff`].
    #[serde(default)]
    pub(crate) counts: bool,
    /// For `Ping`: the sender wants [`Reply::Load`].
    #[serde(default)]
    pub(crate) measures: bool,
}

impl Request {
    pub(crate) const fn new(fence: Fence, command: Command) -> Self {
        Self {
            fence,
            table: None,
            zone: None,
            command,
            awaits_port: false,
            counts: true,
            measures: false,
        }
    }
}

/// The action of a [`Request`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Command {
    /// Only replies. The fence is not checked.
    Ping,
    /// Never replies, so the connection ends when the proxy does. The fence is not checked.
    Watch,
    /// Only applies the table.
    Route,
    /// Listens on this address in place of the previous one.
    Listen(SocketAddr),
    /// Also listens on this address of the machine, with the same port.
    Expose(IpAddr),
    /// Replies when the connections to a node that left the table have ended, or at their limit.
    /// `None` stands for all such nodes.
    Drain {
        attempt: Option<Uuid>,
        #[serde(flatten)]
        limits: DrainLimits,
    },
    /// Answers DNS queries on this address in place of the previous one.
    ServeDns(SocketAddr),
    /// Exits.
    Stop,
}

/// The reply to a [`Request`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Reply {
    Done,
    /// The proxy has seen this higher fence.
    Fenced(Fence),
    /// An address could not be bound, with this `errno`.
    CannotBind(i32),
    /// A drain has ended with this many connections still in use.
    CutOff(usize),
    /// The number of connections that are open or wait for a node.
    Load(u64),
}
