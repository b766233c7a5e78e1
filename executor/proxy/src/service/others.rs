//! Shares the state of the services with the proxies that do not belong to one: the gateways.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use executor_plugin::BoxFuture;
use executor_util::placeholder::Address;
use reconciler_model::{
    desired::NodeSpec,
    id::{GroupId, ResourceName, Uuid},
    observed::LoadReading,
};
use tokio::sync::watch;

use super::{
    addresses::addresses_in,
    routes::{Services, View},
};
use crate::protocol::DrainLimits;

/// Proxies that send traffic to the same nodes.
pub trait OtherProxies: Send + Sync {
    /// Waits, for a few seconds at most, until those on the host of `spec` have the current tables.
    fn settle<'a>(&'a self, spec: &'a NodeSpec) -> BoxFuture<'a, ()>;

    /// Delivers the current tables, and waits within about `limits` until no connection to
    /// `attempt` is in use. Returns the number of those that still are.
    fn drain(&self, attempt: Uuid, limits: DrainLimits) -> BoxFuture<'static, usize>;

    /// The connections and requests that they carry or hold for `services`, apart from those that
    /// they pass to a service's own proxy.
    fn load<'a>(&'a self, services: &'a [ResourceName]) -> BoxFuture<'a, LoadReading>;
}

/// The groups whose addresses a node gets through `{nodes:…}`.
pub fn listed_groups(spec: &NodeSpec) -> impl Iterator<Item = GroupId> {
    spec.boot.texts().flat_map(|text| addresses_in(text)).filter_map(|address| match address {
        Address::Nodes(name, _) => name.parse().ok(),
        Address::Service(..) => None,
    })
}

impl View {
    /// The address of this machine to which a tunnel for a service leads.
    pub fn target(&self, service: &ResourceName) -> Option<SocketAddr> {
        let mut address = self.location(service.as_str())?;
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        Some(address)
    }
}

impl Services {
    /// Has starts and drains wait for `others` too. Only the first call has an effect.
    #[doc(hidden)]
    pub fn share(&self, others: Arc<dyn OtherProxies>) {
        drop(self.0.others.set(others));
    }

    /// The state of the run, whenever it changes.
    #[doc(hidden)]
    pub fn views(&self) -> watch::Receiver<Option<Arc<View>>> {
        self.0.view.subscribe()
    }

    /// The state of the run, as it was last set.
    #[doc(hidden)]
    pub fn current_view(&self) -> Option<Arc<View>> {
        self.view()
    }
}
