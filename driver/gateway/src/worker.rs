//! Delivers the entry of one machine whenever it changes, and again if its gateway has lost it.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};

use executor_gateway::protocol::{Entry, Reply, Report, Request};
use executor_plugin::{BoxFuture, mutex::locked};
use reconciler_core::id::Fence;
use tokio::time::timeout;

use crate::{
    hub::{Hub, Link, Want},
    machine::Machine,
};

/// How often a gateway is asked for its state, and how soon a failed delivery is repeated.
const PERIOD: Duration = Duration::from_secs(2);

struct Worker {
    hub: Arc<Hub>,
    machine: Machine,
    /// The version and the content of the entry that the gateway has.
    sent: Option<((Fence, u64), Entry)>,
    applies: u64,
    /// True once the gateway runs this driver's build.
    is_upgraded: bool,
    /// The name at which other hosts reach this one.
    host: Option<String>,
}

/// It is boxed, because it refreshes the hub, which starts workers.
pub(crate) fn start(hub: Arc<Hub>, machine: Machine, link: Arc<Link>) -> BoxFuture<'static, ()> {
    Box::pin(run(hub, machine, link))
}

async fn run(hub: Arc<Hub>, machine: Machine, link: Arc<Link>) {
    let mut wanted = link.wanted.subscribe();
    drop(wanted.wait_for(|(revision, _)| *revision > 0).await);
    let mut worker =
        Worker { hub, machine, sent: None, applies: 0, is_upgraded: false, host: None };
    loop {
        let (revision, want) = wanted.borrow_and_update().clone();
        let answer = match &want {
            Some(want) => worker.deliver(want).await,
            None => worker.remove().await.map(|()| Report::default()),
        };
        let is_removed = want.is_none() && answer.is_ok();
        let before = locked(&link.answer).replace((revision, answer.clone()));
        match (before, answer) {
            (None | Some((_, Ok(_))), Err(why)) => {
                tracing::warn!("cannot update the gateway on {}: {why}", worker.machine);
            }
            (Some((_, Ok(old))), Ok(new)) if old.obstacle == new.obstacle => {}
            _ => worker.hub.orders.notify_one(),
        }
        worker.hub.refresh().await;
        link.tried.send_replace(revision);
        drop(timeout(if is_removed { Duration::MAX } else { PERIOD }, wanted.changed()).await);
    }
}

impl Worker {
    async fn send(&self, request: &Request) -> Result<Reply, String> {
        self.machine.send(&self.hub.around.providers, self.hub.around.run, request).await
    }

    /// Keeps the tunnels to exactly `targets`, and returns their addresses on the machine.
    async fn tunnels(
        &self,
        targets: &BTreeMap<String, SocketAddr>,
    ) -> Result<BTreeMap<String, SocketAddr>, String> {
        let Some((gateways, site)) = self.machine.access(&self.hub.around.providers) else {
            return Ok(BTreeMap::new());
        };
        let wanted: Vec<_> = targets.values().copied().collect();
        let opened = gateways
            .tunnels(site, self.hub.around.run, &wanted)
            .await
            .map_err(|why| why.to_string())?;
        Ok(targets.keys().cloned().zip(opened).collect())
    }

    async fn deliver(&mut self, want: &Want) -> Result<Report, String> {
        // The machine is journaled first, so that a later driver removes its entry.
        self.hub.record(|all| _ = all.entry(self.machine.clone()).or_default()).await?;
        // The other routes must not wait for a tunnel that cannot be opened.
        let tunnels = self.tunnels(&want.tunnels).await;
        let entry = Entry { tunnels: tunnels.clone().unwrap_or_default(), ..want.entry.clone() };
        let report = self.apply(entry).await?;
        if let Some((gateways, site)) = self.machine.access(&self.hub.around.providers)
            && let Some(port) = report.peer_port
        {
            if self.host.is_none() {
                self.host = gateways.peer_address(site).await;
            }
            let bracketed =
                |host: &String| if host.contains(':') { format!("[{host}]") } else { host.clone() };
            let address = self.host.as_ref().map(|host| format!("{}:{port}", bracketed(host)));
            self.hub.record(|all| drop(all.insert(self.machine.clone(), address))).await?;
        }
        tunnels.map(|_| report)
    }

    async fn apply(&mut self, entry: Entry) -> Result<Report, String> {
        let member = self.machine.member(self.hub.around.run);
        let sent = self.sent.take();
        if let Some((version, _)) = sent.as_ref().filter(|(_, sent)| *sent == entry)
            && let Reply::Report(report) = self.send(&Request::Report(member.clone())).await?
            && report.version == *version
        {
            self.sent = sent;
            return Ok(report);
        }
        let fence = self.hub.view().map(|view| view.version.0).unwrap_or_default();
        self.applies += 1;
        let version = (fence, self.applies);
        let request = Request::Apply {
            member,
            version,
            entry: Box::new(entry.clone()),
            upgrades: !self.is_upgraded,
        };
        let Reply::Report(report) = self.send(&request).await? else {
            return Err("it did not take its table".to_owned());
        };
        if report.version != version {
            return Err("a newer driver controls it".to_owned());
        }
        (self.sent, self.is_upgraded) = (Some((version, entry)), true);
        Ok(report)
    }

    async fn remove(&mut self) -> Result<(), String> {
        self.sent = None;
        let is_declared = |view: Arc<executor_proxy::service::View>| match &self.machine {
            Machine::Driver => true,
            Machine::Host(provider, site) => view
                .desired
                .placement()
                .pools
                .get(provider)
                .is_some_and(|pool| pool.sites.contains_key(site)),
        };
        let removed = async {
            self.send(&Request::Remove(self.machine.member(self.hub.around.run))).await?;
            self.tunnels(&BTreeMap::new()).await
        };
        match removed.await {
            Err(why) if self.hub.view().is_none_or(is_declared) => return Err(why),
            Err(why) => tracing::warn!(
                "{} has left the file, and its gateway keeps the run's table: {why}",
                self.machine
            ),
            Ok(_) => {}
        }
        self.hub.record(|all| drop(all.remove(&self.machine))).await
    }
}
