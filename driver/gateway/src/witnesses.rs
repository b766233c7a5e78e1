//! Tells a host that has only lost SSH from one that is dead.
//!
//! Its gateway may still be serving if the driver's machine or another host can connect to it.

use std::{sync::Arc, time::Duration};

use executor_plugin::BoxFuture;
use futures_util::future::join_all;
use tokio::time::timeout;

use crate::{
    hub::{Hub, Table},
    machine::{Client, Machine},
};

/// The number of other hosts that are asked.
const HOSTS_MAX: usize = 3;
const ANSWER_MAX: Duration = Duration::from_secs(6);

pub(crate) type Dial = fn(String) -> BoxFuture<'static, bool>;

/// Connects from this machine.
pub(crate) fn dial_directly(address: String) -> BoxFuture<'static, bool> {
    Box::pin(async move { executor_gateway::dial(&address).await })
}

/// The machines that can try the ports of one gateway.
pub(crate) struct Witnesses {
    subject: Client,
    table: Arc<Table>,
    /// The address at which other gateways connect to it, if any do.
    peer_address: Option<String>,
    others: Vec<Client>,
    dial: Dial,
}

impl Witnesses {
    pub(crate) fn of(hub: &Hub, machine: &Machine, table: Arc<Table>) -> Self {
        let client = |machine: &Machine| Client {
            machine: machine.clone(),
            run: hub.around.run,
            providers: hub.around.providers.clone(),
        };
        let mut others: Vec<_> = hub
            .links
            .keys()
            .filter(|other| *other != machine && **other != Machine::Driver)
            .collect();
        others.sort_by_key(|other| hub.report(other).is_none());
        Self {
            subject: client(machine),
            table,
            peer_address: hub.addresses().remove(machine).flatten(),
            others: others.into_iter().take(HOSTS_MAX).map(client).collect(),
            dial: hub.around.dial,
        }
    }

    pub(crate) async fn see_it_serving(&self) -> bool {
        let Some(host) = self.subject.peer_host().await else { return false };
        let ingress = self.table.entry.ingress.iter();
        let ports = ingress.flat_map(|ingress| [ingress.http.port(), ingress.https.port()]);
        let addresses = ports.map(|port| address(&host, port)).chain(self.peer_address.clone());
        join_all(addresses.map(|address| self.reach(address))).await.contains(&true)
    }

    async fn reach(&self, address: String) -> bool {
        if (self.dial)(address.clone()).await {
            return true;
        }
        let answers = self.others.iter().map(|other| timeout(ANSWER_MAX, other.reaches(&address)));
        join_all(answers).await.contains(&Ok(true))
    }
}

pub(crate) fn address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
