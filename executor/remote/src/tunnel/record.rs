//! The tunnels of one node, as they are stored.
//!
//! The record is journaled with the node's lease, so that the next driver opens the same ports.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use reconciler_model::{
    id::Uuid,
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};

use crate::link::Forwarding;

/// The entry of a lease's metadata that holds its record.
const ENTRY: &str = "ssh.tunnels";
/// The address at which tunnels to nodes listen.
pub(super) const LOOPBACK: &str = "127.0.0.1";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) attempt: Option<Uuid>,
    /// `None` while the lease is being created.
    pub(super) lease: Option<LeaseId>,
    /// The node's endpoint as its host sees it.
    pub(super) endpoint: Option<Endpoint>,
    pub(super) to_node: Vec<ToNode>,
    pub(super) from_node: Vec<FromNode>,
    /// True after a failure that may leave the attempt without a lease.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_abandoned: bool,
}

/// A port of this machine that leads to a port of the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ToNode {
    pub(super) local: u16,
    pub(super) host: String,
    pub(super) port: u16,
}

/// An address on the host that leads to one on this machine. The nodes of a host share it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FromNode {
    /// The directory of its relay on the host.
    pub(super) dir: String,
    /// The relay's address. The port is 0 until the relay has chosen one.
    pub(super) listen: SocketAddr,
    pub(super) target: SocketAddr,
    /// True if it leads to the listener for agents, whose address may differ on each machine.
    #[serde(default)]
    pub(super) is_for_agents: bool,
    /// The run, if the host's gateway may deliver the connections instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) run: Option<Uuid>,
}

impl ToNode {
    /// The arguments of `ssh` that open this tunnel.
    pub(super) fn forwarding(&self) -> Forwarding {
        ["-L".to_owned(), format!("{LOOPBACK}:{}:[{}]:{}", self.local, self.host, self.port)]
    }
}

impl FromNode {
    /// The arguments of `ssh` that open this tunnel. Each connection has its own socket, because
    /// sshd may hold that of a dead one for hours.
    pub(super) fn forwarding(&self, connection: &str) -> Forwarding {
        let socket = format!("{}/{connection}", self.dir);
        ["-R".to_owned(), format!("[{socket}]:[{}]:{}", self.target.ip(), self.target.port())]
    }
}

impl Record {
    pub(super) const fn has_tunnels(&self) -> bool {
        !self.to_node.is_empty() || !self.from_node.is_empty()
    }

    /// The port of this machine that leads to `host:port` on the node's host.
    pub(super) fn local_port(&self, host: &str, port: u16) -> Option<u16> {
        let tunnel =
            self.to_node.iter().find(|tunnel| tunnel.host == host && tunnel.port == port)?;
        Some(tunnel.local)
    }

    /// The node's endpoint as this machine sees it. `None` unless every port has a tunnel.
    pub(super) fn local_endpoint(&self) -> Option<Endpoint> {
        let on_host = self.endpoint.as_ref()?;

        let mut ports = BTreeMap::new();
        for (name, port) in on_host.ports.iter() {
            ports.insert(name.clone(), self.local_port(&on_host.host, *port)?);
        }
        Some(Endpoint { host: LOOPBACK.into(), ports: Arc::new(ports) })
    }

    /// The record that was journaled with `lease`.
    pub(super) fn of(lease: &LeaseFacts) -> Option<Self> {
        let text = lease.handle.get(ENTRY)?;
        let record: Self = serde_json::from_str(text)
            .inspect_err(|error| tracing::debug!(%error, "cannot read the tunnels of a lease"))
            .ok()?;
        Some(Self { lease: Some(lease.id.clone()), ..record })
    }

    /// Adds this record to `lease`, so that it is journaled.
    pub(super) fn add_to(&self, lease: &mut LeaseFacts) {
        if !self.has_tunnels() {
            return;
        }

        // The lease has its own id, from which `of` restores this field.
        let stored = Self { lease: None, ..self.clone() };
        let Ok(text) = serde_json::to_string(&stored) else { return };

        let entries = lease.handle.iter().chain([(ENTRY, text.as_str())]);
        let entries =
            entries.map(|(name, value)| (name.to_owned(), value.to_owned())).collect_tree();
        lease.handle = ProviderMetadata::new(entries);
    }
}
