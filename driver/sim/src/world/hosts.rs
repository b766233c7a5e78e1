//! The hosts of the provider `own`, and their outages.

use std::{collections::BTreeMap, sync::Mutex};

use executor_plugin::{BoxFuture, Sites, permit::Permit};
use executor_util::mutex::locked;
use reconciler_core::{
    id::{AttemptId, Uuid},
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
    standing_order::Order,
};

use super::work::Worker;
use crate::simulation::Simulation;
use crate::world::data_tasks::stored_record;
use crate::{bugs::defects::Defect, simulation::SharedSim};

/// The provider that has hosts.
pub(crate) const OWN: &str = "own";
/// The name and the zone of each host.
pub(crate) const HOSTS: [(&str, &str); 3] = [("a", "east"), ("b", "east"), ("c", "west")];

pub(crate) fn unreachable() -> Redacted {
    Redacted::new("the host does not respond")
}

/// The hosts as one driver sees them.
pub(crate) struct SimHosts {
    pub(crate) shared: SharedSim,
    pub(crate) process: usize,
    pub(crate) located: Mutex<BTreeMap<Uuid, String>>,
}

impl SimHosts {
    fn worker(&self) -> Worker {
        Worker { shared: self.shared.clone(), process: self.process }
    }

    /// Returns true if an attempt may be on a host that is down, for all that the provider knows.
    pub(crate) fn hide(&self, attempt: AttemptId, lease: Option<&LeaseFacts>) -> bool {
        let named = lease.and_then(|lease| lease.handle.get(ProviderMetadata::SITE));
        let host =
            named.map(str::to_owned).or_else(|| locked(&self.located).get(&attempt.uuid).cloned());
        self.shared.with(|sim| {
            let down = &sim.resources.down;
            host.map_or(!down.is_empty(), |host| down.contains(&host))
        })
    }
}

impl Sites for SimHosts {
    fn states(&self) -> BTreeMap<String, Option<Redacted>> {
        self.shared.with(|sim| {
            let is_honest =
                !matches!(sim.defect, Some(Defect::OutageIsAbsence | Defect::OutageUnreported));
            let is_down = |host| is_honest && sim.resources.down.contains(host);
            HOSTS.map(|(host, _)| (host.to_owned(), is_down(host).then(unreachable))).into()
        })
    }

    fn renew_orders<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        _run: Uuid,
    ) -> BoxFuture<'a, Result<bool, Redacted>> {
        Box::pin(async move { self.worker().renew_orders(permit, site).await })
    }

    fn give_orders<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        _run: Uuid,
        orders: Vec<Order>,
    ) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async move { self.worker().give_orders(permit, site, orders).await })
    }

    fn locate(&self, attempt: AttemptId, site: &str) {
        locked(&self.located).insert(attempt.uuid, site.to_owned());
    }
}

/// A host that returns hears the journal's list, and stops the nodes that it covers.
pub(crate) fn come_back(sim: &mut Simulation, host: &str) {
    sim.resources.down.remove(host);
    let Some(expulsion) = stored_record(sim).expelled.of(host).cloned() else { return };
    if sim.defect == Some(Defect::ExpulsionUnheard) {
        return;
    }
    let covered = sim.resources.leases.iter().filter(|(_, lease)| {
        lease.runs() && lease.host() == Some(host) && expulsion.covers(lease.attempt, lease.fence)
    });
    for id in covered.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
        sim.exit(&id, 143);
    }
}
