//! The tunnels that a standby driver opens to nodes, for its proxies.
//!
//! They use the leader's port numbers and the usual connection, so they stay open when the standby
//! takes over. No relay is touched, because a relay leads to one machine only.

use std::collections::BTreeMap;

use executor_plugin::NodeRef;
use reconciler_model::id::Uuid;
use tokio::sync::Mutex;

use super::{
    host::HostTunnels,
    record::{LOOPBACK, Record},
};
use crate::link::LinkError;

/// By attempt, the connection that has its tunnels.
#[derive(Debug, Default)]
pub(super) struct StandbyTunnels(Mutex<BTreeMap<Uuid, String>>);

impl StandbyTunnels {
    pub(super) async fn open(&self, host: &HostTunnels, node: &NodeRef) -> Result<(), LinkError> {
        let attempt = node.request.attempt.uuid;
        let record = Record::of(&node.lease).filter(|it| !it.to_node.is_empty());
        let missing = || LinkError::unusable("the journal has no tunnel for it".to_owned());
        let (record, connection) = (record.ok_or_else(missing)?, host.forwarder.connect().await?);
        let mut open = self.0.lock().await;
        if open.get(&attempt) == Some(&connection) {
            return Ok(());
        }
        for tunnel in &record.to_node {
            let refused = |_: &str| {
                format!(
                    "cannot listen on {LOOPBACK}:{} for its tunnel; stop the program that uses \
                     this port, or replace the node",
                    tunnel.local
                )
            };
            host.forwarder.add(&tunnel.forwarding(), refused).await?;
        }
        open.insert(attempt, connection);
        Ok(())
    }

    pub(super) async fn close(&self, host: &HostTunnels, node: &NodeRef) {
        let (attempt, mut open) = (node.request.attempt.uuid, self.0.lock().await);
        open.remove(&attempt);
        for tunnel in Record::of(&node.lease).unwrap_or_default().to_node {
            host.forwarder.remove(&tunnel.forwarding()).await;
        }
        // There is a record if this machine has led before.
        host.forget(attempt).await;
        if open.is_empty() && host.store().nodes().is_empty() {
            host.forwarder.disconnect().await;
        }
    }
}
