//! The standing orders on the simulated hosts, and the restarts and stops that follow from them.

use std::{collections::BTreeMap, time::Duration};

use executor_plugin::permit::Permit;
use reconciler_core::{
    id::Fence,
    redact::Redacted,
    standing_order::{Order, SILENCE, Streak},
    time::{Millis, Timestamp},
};

use super::{
    hosts::{OWN, unreachable},
    work::{Effect, Worker},
};
use crate::{
    Defect,
    simulation::{SharedSim, Simulation},
};

/// The orders that one driver has given to a host.
pub(crate) struct Keeper {
    fence: Fence,
    /// In simulated milliseconds.
    pub(crate) renewed_at: u64,
    given_at: u64,
    pub(crate) orders: Vec<(Order, Streak)>,
}

/// By host.
pub(crate) type Keepers = BTreeMap<String, Keeper>;

impl Worker {
    pub(super) async fn renew_orders(&self, permit: &Permit, host: &str) -> Result<bool, Redacted> {
        if self.shared.is_dead(self.process) {
            return std::future::pending().await;
        }
        self.shared.with(|sim| {
            if sim.resources.down.contains(host) {
                return Err(unreachable());
            }
            let now = sim.now();
            let keeper = sim.keepers.get_mut(host).filter(|keeper| keeper.fence == permit.fence());
            Ok(keeper.map(|keeper| keeper.renewed_at = now).is_some())
        })
    }

    pub(super) async fn give_orders(
        &self,
        permit: &Permit,
        host: &str,
        orders: Vec<Order>,
    ) -> Result<(), Redacted> {
        self.enter(permit, Effect::StandingOrders(&orders)).await;
        self.delay("standing orders", 200).await;
        let fence = permit.fence();
        self.shared.with(|sim| {
            let is_fenced = sim.keepers.get(host).is_some_and(|keeper| keeper.fence > fence);
            if sim.resources.down.contains(host) || is_fenced {
                return Err(unreachable());
            }
            let mut orders: Vec<_> =
                orders.into_iter().map(|order| (order, Streak::default())).collect();
            if sim.defect == Some(Defect::JobOrdersOmitted) {
                orders.retain(|(order, _)| order.time_limit.is_none());
            }
            if sim.defect == Some(Defect::OrdersNotWithdrawn) {
                orders.extend(sim.keepers.remove(host).into_iter().flat_map(|old| old.orders));
            }
            let now = sim.now();
            let keeper = Keeper { fence, renewed_at: now, given_at: now, orders };
            sim.keepers.insert(host.to_owned(), keeper);
            Ok(())
        })
    }
}

/// Lets the hosts carry out their orders until the simulation ends.
#[expect(clippy::disallowed_methods, reason = "the hosts run beside every driver")]
pub(crate) fn begin(shared: SharedSim) {
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            shared.with(restart_crashed);
            shared.with(stop_overdue);
        }
    });
}

impl Keeper {
    /// True if its driver has been silent for long enough, and no newer one has acted.
    pub(crate) fn acts(&self, highest: Fence, now: u64) -> bool {
        self.fence >= highest && now - self.renewed_at > SILENCE.get()
    }
}

pub(crate) fn highest_fence(sim: &Simulation) -> Fence {
    sim.resources.highest.get(OWN).copied().unwrap_or_default()
}

fn stop_overdue(sim: &mut Simulation) {
    if sim.defect == Some(Defect::TimeLimitLeftToDriver) {
        return;
    }
    let now = sim.now();
    let mut overdue = Vec::new();
    for keeper in sim.keepers.values().filter(|keeper| keeper.acts(highest_fence(sim), now)) {
        let age = Millis::new(now - keeper.given_at);
        for (order, _) in &keeper.orders {
            if order.time_limit.is_some_and(|limit| limit.is_over(age)) {
                overdue.push(order.lease.id.clone());
            }
        }
    }
    for lease in overdue {
        sim.exit(lease.as_str(), 143);
    }
}

fn restart_crashed(sim: &mut Simulation) {
    let now = sim.now();
    let highest = highest_fence(sim);
    let acts = |keeper: &&mut Keeper| keeper.acts(highest, now);
    let mut restarted = Vec::new();
    for (order, streak) in sim.keepers.values_mut().filter(acts).flat_map(|own| &mut own.orders) {
        let Some(lease) = sim.resources.leases.get_mut(order.lease.id.as_str()) else { continue };
        let now = Timestamp::from_millis(now);
        if lease.exit.as_ref().is_some_and(|status| streak.is_due(order, status, now)) {
            streak.note_start(now);
            lease.exit = None;
            *sim.truth.host_restarts.entry(lease.attempt).or_default() += 1;
            if sim.defect != Some(Defect::HostRestartUnreported) {
                lease.handle = lease.handle.with_host_restarts(lease.handle.host_restarts() + 1);
            }
            restarted.push(lease.slot.clone());
        }
    }
    for slot in restarted {
        sim.log(&format!("its host restarts {slot}"));
        sim.record_activity();
    }
}
