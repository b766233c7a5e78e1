//! Gives each host its standing orders, and renews them while this driver supervises the run.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use driver_event_loop::{EventLoop, context::Context};
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use executor_proxy::service::Services;
use reconciler_core::{
    id::Generation,
    observed::gateways::{Health, Machine},
    redact::Redacted,
    standing_order::{self, Order, RENEWAL_PERIOD},
};

use crate::feature::Hosts;

pub fn register(event_loop: &mut EventLoop) {
    event_loop.work.register::<StandingOrders>();
}

struct StandingOrders;

/// The orders of one host, and the other things whose change must reach it.
#[derive(Clone, PartialEq)]
pub(crate) struct Table {
    orders: Vec<Order>,
    /// Addresses and secrets may change with it.
    generation: Generation,
    has_gateway: bool,
}

/// The last table that each host has received in full.
pub(crate) type Given = BTreeMap<Machine, Table>;

impl Work<Context> for StandingOrders {
    type Key = Machine;
    type Item = Table;
    /// True if the host has every order of the table.
    type Output = bool;
    type Error = Redacted;

    const NAME: &'static str = "standing orders";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = Some(Duration::from_secs(20));

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising
    }

    fn due(cx: &Context) -> Vec<Due<Machine, Table>> {
        let cluster = cx.controller.cluster();
        let shape = cx.controller.shape();
        let orders = if cx.features.get::<Hosts>().is_on_server {
            standing_order::due(cluster, shape)
        } else {
            standing_order::due_for_jobs(cluster, shape)
        };
        let due = orders.into_iter().map(|(machine, orders)| {
            let gateway = cluster.gateways().all().get(&machine);
            let has_gateway = gateway.is_some_and(|gateway| gateway.health == Health::Serving);
            Due::now(machine, Table { orders, generation: shape.generation, has_gateway })
        });
        due.collect()
    }

    fn start(
        cx: &mut Context,
        machine: &Machine,
        table: &Table,
        permit: Permit,
    ) -> Option<Task<bool, Redacted>> {
        let Machine::Host(provider, host) = machine.clone() else { return None };
        let provider = Arc::clone(cx.work.providers.get(&provider)?);
        let services = cx.work.services.clone();
        let run = cx.controller.shape().uuid;
        let is_given = cx.features.get::<Hosts>().given_orders.get(machine) == Some(table);
        let mut orders = table.orders.clone();
        for limit in orders.iter_mut().filter_map(|order| order.time_limit.as_mut()) {
            limit.sent_at = cx.now();
        }
        Some(Box::pin(async move {
            let Some(sites) = provider.sites() else { return Ok(true) };
            if sites.renew_orders(&permit, &host, run).await? && is_given {
                return Ok(true);
            }
            let count = orders.len();
            let orders = with_addresses(&services, orders).await;
            let is_whole = orders.len() == count;
            permit.check()?;
            sites.give_orders(&permit, &host, run, orders).await.map(|()| is_whole)
        }))
    }

    fn fold(
        cx: &mut Context,
        machine: &Machine,
        table: &Table,
        result: Result<bool, Failure<Redacted>>,
    ) -> Duration {
        if result.is_ok() {
            cx.features.get_mut::<Hosts>().refusing.remove(machine);
        } else if cx.features.get::<Hosts>().is_on_server {
            cx.features.get_mut::<Hosts>().refusing.insert(machine.clone());
        }
        match result {
            Ok(true) => {
                cx.features.get_mut::<Hosts>().given_orders.insert(machine.clone(), table.clone())
            }
            Ok(false) | Err(_) => cx.features.get_mut::<Hosts>().given_orders.remove(machine),
        };
        Duration::from_millis(RENEWAL_PERIOD.get())
    }

    /// The effects of a short-lived driver end the orders of its predecessor.
    fn delays_exit(_: &Table) -> bool {
        true
    }
}

/// Fills in the addresses, as for a start. An order whose addresses are not known yet is left out.
async fn with_addresses(services: &Services, orders: Vec<Order>) -> Vec<Order> {
    let mut filled = Vec::new();
    for mut order in orders {
        if order.time_limit.is_some() {
            filled.push(order);
            continue;
        }
        match services.fill(&mut order.request, &mut []).await {
            Ok(()) => filled.push(order),
            Err(failure) => {
                let slot = &order.request.slot;
                tracing::debug!(%slot, "cannot give a standing order: {}", failure.message);
            }
        }
    }
    filled
}
