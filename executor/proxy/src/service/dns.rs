//! Runs the DNS server of a run in a proxy process, and keeps its zone current.

use std::{io, sync::Arc, time::Duration};

use executor_plugin::{BoxFuture, ResourceCall, ResourceHandler};
use reconciler_model::{
    desired::DnsSpec,
    effect::{EffectFailure, FailureClass},
    observed::{Endpoint, NodeRecord, ProviderMetadata},
    resource::{ResourceInspection, ResourceRecord},
};
use tokio::sync::watch;

use super::{
    control::Proxy,
    handler::{cannot_listen, failure, fenced, no_answer},
    routes::View,
};
use crate::protocol::{Command, Reply, Request, Zone, ZoneNode};

/// The least time between two zones, since each takes time proportional to the number of nodes.
const UPDATE_PAUSE: Duration = Duration::from_millis(50);

/// The handler of a run's DNS server.
#[derive(Clone)]
pub(super) struct DnsServer {
    pub(super) proxy: Proxy,
    views: watch::Receiver<Option<Arc<View>>>,
}

impl DnsServer {
    pub(super) const fn new(proxy: Proxy, views: watch::Receiver<Option<Arc<View>>>) -> Self {
        Self { proxy, views }
    }

    /// Sends `command` with the current zone. Returns `None` if the server is not running.
    pub(super) async fn send(&self, command: Command) -> io::Result<Option<Reply>> {
        let view = self.views.borrow().clone();
        let view = view.ok_or_else(|| io::Error::other("this driver only observes"))?;
        let zone = declared(&view).map(|spec| zone(&view, spec));
        self.proxy.request(&Request { zone, ..Request::new(view.version.0, command) }).await
    }

    /// Delivers the current zone, if a server is declared.
    pub(super) async fn flush(&self) -> io::Result<()> {
        let is_declared = self.views.borrow().as_deref().and_then(declared).is_some();
        if is_declared { self.send(Command::Route).await.map(drop) } else { Ok(()) }
    }

    /// Delivers the zone after every change, until the driver is gone.
    pub(super) async fn follow(mut self) {
        while self.views.has_changed().is_ok() {
            self.views.mark_unchanged();
            let is_delivered = self.flush().await.is_ok();
            tokio::time::sleep(UPDATE_PAUSE).await;
            if is_delivered && self.views.changed().await.is_err() {
                return;
            }
        }
    }
}

pub(super) fn declared(view: &View) -> Option<&DnsSpec> {
    view.desired.resources().values().find_map(|spec| spec.as_dns())
}

fn zone(view: &View, spec: &DnsSpec) -> Zone {
    let mut zone = Zone { version: view.version, domain: spec.domain.clone(), ..Zone::default() };
    for group in view.desired.groups().map(|it| &it.group) {
        let nodes = zone.groups.entry(group.as_str().to_ascii_lowercase()).or_default();
        nodes.extend(view.serving(group).map(|(node, endpoint)| entry(node, endpoint)));
    }
    zone
}

fn entry(node: &NodeRecord, endpoint: &Endpoint) -> ZoneNode {
    let mut ports: Vec<_> = endpoint.ports.iter().collect();
    ports.sort_by_key(|(name, _)| node.spec.boot.ports.first() != Some(name));
    let labelled = |(name, port): (&String, &u16)| {
        (format!("_{}._{}", name.to_ascii_lowercase(), node.spec.port(name).protocol()), *port)
    };
    ZoneNode {
        slot: node.slot.to_string().to_ascii_lowercase(),
        host: endpoint.host.to_string(),
        ports: ports.into_iter().map(labelled).collect(),
    }
}

impl ResourceHandler for DnsServer {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            let not_dns = || failure(FailureClass::Invalid, "the resource is not a DNS server");
            let address = call.record.spec.as_dns().ok_or_else(not_dns)?.listen;
            self.proxy.start().await.map_err(|error| {
                failure(FailureClass::Unavailable, &format!("cannot start the server: {error}"))
            })?;
            match self.send(Command::ServeDns(address)).await.map_err(|error| no_answer(&error))? {
                Some(Reply::Done | Reply::CutOff(_) | Reply::Load(_)) => {
                    let location = (ResourceRecord::LOCATION.to_owned(), address.to_string());
                    Ok(ProviderMetadata::new([location].into()))
                }
                Some(Reply::CannotBind(errno)) => {
                    drop(self.send(Command::Stop).await);
                    Err(cannot_listen(address, &io::Error::from_raw_os_error(errno)))
                }
                Some(Reply::Fenced(_)) => Err(fenced()),
                None => Err(failure(FailureClass::Unavailable, "the server exited at its start")),
            }
        })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        Box::pin(self.proxy.inspect(call.fence))
    }

    fn remove<'a>(&'a self, _call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move { self.proxy.stopped(&self.send(Command::Stop).await) })
    }

    fn watch(&self, call: &ResourceCall) -> Option<BoxFuture<'static, ()>> {
        Some(Box::pin(self.proxy.clone().until_exit(call.fence)))
    }
}
