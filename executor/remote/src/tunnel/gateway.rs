//! What the gateway of a host needs to know of its tunnels, and the tunnels that it uses itself.

use std::net::{Ipv4Addr, SocketAddr};

use reconciler_model::{
    id::Uuid,
    observed::{Endpoint, LeaseFacts},
    redact::Redacted,
};

use super::{provider::Tunnelled, record::Record};

/// Stands for the gateway where tunnels are recorded by attempt.
pub(super) const OWNER: Uuid = Uuid::from_bytes([0; 16]);

impl Tunnelled {
    /// The host's name or address, as `ssh` resolves it.
    pub async fn host_name(&self) -> String {
        self.host.forwarder.link.host_name().await
    }

    /// The endpoint of an attempt on its host, if this machine reaches it through tunnels.
    pub fn behind_tunnels(&self, attempt: Uuid, lease: &LeaseFacts) -> Option<Endpoint> {
        let record = self.host.store().get(attempt).or_else(|| Record::of(lease));
        record.filter(|record| !record.to_node.is_empty())?.endpoint
    }

    /// Keeps the gateway's tunnels to exactly `targets`, and returns their addresses on the host.
    pub async fn gateway_tunnels(
        &self,
        run: Uuid,
        targets: &[SocketAddr],
    ) -> Result<Vec<SocketAddr>, Redacted> {
        let known = self.host.store().get(OWNER).unwrap_or_default().from_node;
        if known.iter().any(|tunnel| !targets.contains(&tunnel.target)) {
            self.host.close(OWNER).await.map_err(|error| error.why())?;
        }
        let mut addresses = Vec::new();
        for target in targets {
            self.keep_open();
            let opened = self.host.route((run, OWNER), Ipv4Addr::LOCALHOST.into(), *target).await;
            addresses.push(opened.map_err(|error| error.why())?);
        }
        Ok(addresses)
    }
}
