//! Opens the tunnels that the addresses of a remote node lead through.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::Arc,
};

use executor_plugin::Tunnels;
use executor_util::mutex::locked;
use reconciler_model::{
    effect::{EffectFailure, NodeRequest},
    tree::CollectTree as _,
};

use super::{
    addresses::{Addresses, Machine},
    routes::{Services, View},
};

/// The addresses of this machine that the spec of `request` and `argv` refer to.
fn targets(view: &View, request: &NodeRequest, argv: &[String]) -> BTreeSet<SocketAddr> {
    let found = RefCell::new(BTreeSet::new());
    let note = |target| {
        found.borrow_mut().insert(target);
        target
    };
    let host = Ok(Machine::LOCAL);
    let addresses = Addresses { view, request, host: &host, tunnel: Some(&note) };
    for text in request.spec.boot.texts().chain(argv) {
        // The error is reported when the text is filled.
        drop(addresses.fill(&mut text.clone()));
    }
    found.into_inner()
}

impl Services {
    pub(super) fn tunnels(&self, request: &NodeRequest) -> Option<&dyn Tunnels> {
        self.0.providers.get(&request.spec.provider)?.tunnels()
    }

    /// For each address of this machine that a node uses, the one that leads the node there. `None`
    /// if the node needs no tunnels.
    pub(super) async fn open_routes(
        &self,
        view: &View,
        request: &NodeRequest,
        argv: &[String],
    ) -> Result<Option<BTreeMap<SocketAddr, SocketAddr>>, EffectFailure> {
        let Some(tunnels) = self.tunnels(request) else { return Ok(None) };
        let record = view.observed.record(&request.slot);
        let lease = record.and_then(|it| it.of_attempt(request.attempt)?.stage.lease());
        let mut routes = BTreeMap::new();
        for target in targets(view, request, argv) {
            routes.insert(target, tunnels.route(request, lease, target).await?);
        }
        Ok(Some(routes))
    }

    /// Opens the routes of a probe that an agent runs, for the next time that it is filled.
    pub(super) async fn remember_routes(
        self,
        view: Arc<View>,
        request: NodeRequest,
        argv: Vec<String>,
    ) {
        let Ok(Some(opened)) = self.open_routes(&view, &request, &argv).await else { return };
        let records = view.observed.groups().flat_map(|(_, group)| group.records());
        let records = records.flat_map(|record| record.attempts());
        let current: BTreeSet<_> = records.map(|record| record.attempt.uuid).collect_tree();
        let mut routes = locked(&self.0.routes);
        routes.retain(|(attempt, _), _| current.contains(attempt));
        routes.extend(opened.into_iter().map(|(target, it)| ((request.attempt.uuid, target), it)));
    }
}
