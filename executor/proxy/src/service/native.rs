//! Gives a service an address at the provider of its group too, if that has services of its own, as
//! Kubernetes does. Nodes of that provider use this address, which works without the driver.
//!
//! The provider's metadata is kept in the service's record, under a prefix.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use executor_plugin::{INDIRECT_PORTS, ResourceCall, ResourceHandler};
use executor_util::task;
use reconciler_model::{
    desired::ResourceSpec,
    effect::EffectFailure,
    id::{GroupId, ProviderName, ResourceId, ResourceKind, ResourceName},
    observed::{NodeRecord, ProviderMetadata},
    resource::{ResourceInspection, ResourceRecord},
    routing::serving,
    tree::CollectTree as _,
};

use super::routes::{Services, View};
use crate::protocol::Command;

/// The entry with the name of the provider, and the prefix of that provider's own entries.
const PROVIDER: &str = "native";
const PREFIX: &str = "native.";
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// A cluster can give a node another address, which changes no record.
const REFRESH: Duration = Duration::from_secs(2);

fn recorded(record: &ResourceRecord) -> Option<ProviderName> {
    record.handle.get(PROVIDER)?.parse().ok()
}

/// The call as the handler at `provider` knows it.
fn inner(call: &ResourceCall, provider: &ProviderName) -> ResourceCall {
    let is_known = recorded(&call.record).as_ref() == Some(provider);
    let own =
        |(key, value): (&str, &str)| Some((key.strip_prefix(PREFIX)?.to_owned(), value.to_owned()));
    let mut inner = call.clone();
    inner.record.handle = ProviderMetadata::new(
        call.record.handle.iter().filter(|_| is_known).filter_map(own).collect_tree(),
    );
    inner
}

impl View {
    /// The address of a service at `provider`, if it has one there.
    pub(super) fn native_location(
        &self,
        service: &str,
        provider: &ProviderName,
    ) -> Option<SocketAddr> {
        let record = self.observed.resource(&ResourceId::service(service.parse().ok()?))?;
        let location = record.handle.get(&format!("{PREFIX}{}", ResourceRecord::LOCATION))?;
        location.parse().ok().filter(|_| recorded(record).as_ref() == Some(provider))
    }
}

impl Services {
    /// True if a cluster has the service too.
    pub fn is_on_cluster(record: &ResourceRecord) -> bool {
        recorded(record).is_some()
    }

    fn native(&self, provider: &ProviderName) -> Option<&dyn ResourceHandler> {
        self.0.providers.get(provider)?.resource_handler(ResourceKind::Service)
    }

    /// The provider at which the service should have an address.
    fn wanted(&self, view: &View, record: &ResourceRecord) -> Option<ProviderName> {
        let Some(group) = view.desired.group(&record.spec.as_service()?.group) else {
            return recorded(record);
        };
        if self.native(&group.spec.provider).is_some() {
            return Some(group.spec.provider.clone());
        }
        // It serves the nodes that are still there.
        recorded(record).filter(|old| has_nodes(view, &group.group, old))
    }

    /// Resolves once the service should have its address at another provider than now.
    pub(super) fn until_moved(&self, record: ResourceRecord) -> impl Future<Output = ()> + use<> {
        let inner = Arc::downgrade(&self.0);
        let mut views = self.0.view.subscribe();
        let has_cluster = self.0.providers.keys().any(|provider| self.native(provider).is_some());
        async move {
            while has_cluster
                && views.changed().await.is_ok()
                && let Some(services) = inner.upgrade().map(Self)
            {
                let Some(view) = services.view() else { continue };
                if view
                    .observed
                    .resource(&record.id)
                    .is_some_and(|now| services.wanted(&view, now) != recorded(now))
                {
                    return;
                }
            }
            std::future::pending::<()>().await;
        }
    }

    /// Creates the provider's service with the proxy's `port`, and returns the entries to record.
    pub(super) async fn ensure_native(
        &self,
        call: &ResourceCall,
        port: u16,
    ) -> Result<Vec<(String, String)>, EffectFailure> {
        let wanted = self.view().and_then(|view| self.wanted(&view, &call.record));
        if let Some(old) = recorded(&call.record).filter(|old| Some(old) != wanted.as_ref())
            && let Some(handler) = self.native(&old)
        {
            handler.remove(&inner(call, &old)).await?;
        }
        let Some((provider, handler)) = wanted.as_ref().and_then(|it| Some((it, self.native(it)?)))
        else {
            return Ok(Vec::new());
        };
        let mut call = inner(call, provider);
        if let ResourceSpec::Service(spec) = Arc::make_mut(&mut call.record.spec) {
            spec.listen.set_port(port);
        }

        // The provider checks that its service leads to the nodes, so it must know them first.
        if let Some(view) = self.view() {
            self.route_native(&view, &call.record.id.name).await;
        }
        let handle = handler.ensure(&call).await?;
        let entries =
            handle.iter().map(|(key, value)| (format!("{PREFIX}{key}"), value.to_owned()));
        Ok(entries.chain([(PROVIDER.to_owned(), provider.to_string())]).collect())
    }

    /// Inspects a service whose proxy is `proxy`. One that is wanted is whole only with both parts,
    /// and one that is being removed exists while either does.
    pub(super) async fn inspect_native(
        &self,
        call: &ResourceCall,
        proxy: ResourceInspection,
    ) -> ResourceInspection {
        let (view, known) = (self.view(), recorded(&call.record));
        let wanted =
            view.as_ref().map_or_else(|| known.clone(), |view| self.wanted(view, &call.record));
        let is_removing = view.is_some_and(|view| view.is_removing(&call.record.id.name));
        let is_settled =
            if is_removing { ResourceInspection::Absent } else { ResourceInspection::Present };
        if proxy != is_settled {
            return proxy;
        }
        if !is_removing && known != wanted {
            return ResourceInspection::Absent;
        }
        let Some(provider) = known.or(wanted) else { return proxy };
        let Some(handler) = self.native(&provider) else { return proxy };
        handler.inspect(&inner(call, &provider)).await
    }

    pub(super) async fn remove_native(&self, call: &ResourceCall) -> Result<(), EffectFailure> {
        let wanted = || self.wanted(self.view()?.as_ref(), &call.record);
        let Some(provider) = recorded(&call.record).or_else(wanted) else { return Ok(()) };
        let Some(handler) = self.native(&provider) else { return Ok(()) };
        handler.remove(&inner(call, &provider)).await
    }

    /// The address at which the proxy reaches `port` of a node at `host`.
    pub(super) fn node_address(
        &self,
        node: &NodeRecord,
        host: &str,
        port: u16,
    ) -> Option<(String, u16)> {
        match node.stage.lease().filter(|lease| lease.handle.get(INDIRECT_PORTS).is_some()) {
            Some(lease) => self.native(&node.spec.provider)?.node_address(lease, port),
            None => Some((host.to_owned(), port)),
        }
    }

    /// Tells the providers of a service's nodes which of them get traffic. False if one failed.
    pub(super) async fn route_native(&self, view: &View, name: &ResourceName) -> bool {
        let Some(group) = view.service(name).map(|spec| &spec.group) else { return true };
        let mut is_done = true;
        for provider in self.0.providers.keys() {
            let Some(handler) = self.native(provider).filter(|_| has_nodes(view, group, provider))
            else {
                continue;
            };
            let nodes =
                serving(&view.observed, group).filter(|(node, _)| node.spec.provider == *provider);
            let leases: Vec<_> =
                nodes.filter_map(|(node, _)| node.stage.lease().cloned()).collect();
            if let Err(error) = handler.route(view.desired.uuid, group, &leases).await {
                tracing::warn!(error = %error.message, service = %name, "cannot update the service's nodes");
                is_done = false;
            }
            // The provider may not have known the addresses of its nodes before.
            drop(self.send(name, Command::Route).await);
        }
        is_done
    }

    /// Calls [`Self::route_native`] whenever the service's nodes change, until the driver is gone.
    pub(super) fn follow_native(&self, name: ResourceName) {
        if self.0.providers.keys().all(|provider| self.native(provider).is_none()) {
            return;
        }
        let (inner, mut views) = (Arc::downgrade(&self.0), self.0.view.subscribe());
        task::spawn(async move {
            let mut seen: Option<Arc<View>> = None;
            while let Some(services) = inner.upgrade().map(Self) {
                let Some(view) = views.borrow_and_update().clone() else { return };
                let is_same = seen.take().is_some_and(|seen| seen.routes_like(&view, &name));
                let is_done = is_same || services.route_native(&view, &name).await;
                drop(services);
                seen = is_done.then_some(view);
                if !is_done {
                    tokio::time::sleep(RETRY_PAUSE).await;
                    continue;
                }
                match tokio::time::timeout(REFRESH, views.changed()).await {
                    Ok(Ok(())) => {}
                    Ok(Err(_closed)) => return,
                    Err(_quiet) => seen = None,
                }
            }
        });
    }
}

fn has_nodes(view: &View, group: &GroupId, provider: &ProviderName) -> bool {
    let records = view.observed.group(group).into_iter().flat_map(|state| state.records());
    records.flat_map(|record| record.attempts()).any(|node| node.spec.provider == *provider)
}
