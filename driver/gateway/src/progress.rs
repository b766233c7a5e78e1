//! Lets work outside the event loop wait for the gateways' tables: the start of a node, its drain,
//! and the challenge of a certificate order.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use driver_work::Wake;
use executor_gateway::protocol::Reply;
use executor_plugin::BoxFuture;
use executor_proxy::{parts::DrainLimits, service::OtherProxies};
use futures_util::future::join_all;
use reconciler_core::{
    desired::NodeSpec,
    id::{ResourceName, Uuid},
    observed::{
        LoadReading,
        gateways::{Gateways, Health},
    },
};
use tokio::{sync::watch, time::timeout};

use crate::{
    layout::Needs,
    machine::{Client, Machine, Providers, host_of},
};

/// How long a start, a challenge or the driver's exit waits for gateways to get their tables.
const SETTLE_MAX: Duration = Duration::from_secs(8);
/// A new host first reports its port, then its callers get that, and then they may need tunnels.
const ROUNDS: usize = 3;
/// How long one gateway may delay a reading of the load.
const LOAD_MAX: Duration = Duration::from_secs(3);

/// The answer to each token of an ACME challenge.
pub(crate) type Answers = BTreeMap<String, String>;

/// The state that the hub publishes after each refresh.
#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) observed: Arc<Gateways>,
    pub(crate) layout: Arc<BTreeMap<Machine, Needs>>,
    /// The answers that the wanted tables have.
    pub(crate) answers: Answers,
}

/// Follows the [`Progress`]. Its waits end when the driver does.
#[derive(Clone)]
pub(crate) struct Waiter {
    pub(crate) run: Uuid,
    pub(crate) providers: Providers,
    pub(crate) progress: watch::Receiver<Progress>,
}

impl Waiter {
    fn machines(&self, matters: impl Fn(&Needs) -> bool) -> Vec<Machine> {
        let progress = self.progress.borrow();
        let selected = progress.layout.iter().filter(|(_, needs)| matters(needs));
        selected.map(|(machine, _)| machine.clone()).collect()
    }

    fn client(&self, machine: &Machine) -> Client {
        Client { machine: machine.clone(), run: self.run, providers: self.providers.clone() }
    }

    async fn until(&self, condition: impl FnMut(&Progress) -> bool) {
        if self.progress.clone().wait_for(condition).await.is_err() {
            tracing::debug!("the driver has stopped before its gateways were current");
        }
    }

    /// Waits for the table that `machine` should have now. Later ones may follow without a pause.
    async fn until_current(&self, machine: &Machine) {
        let wanted =
            self.progress.borrow().observed.all().get(machine).map(|gateway| gateway.wanted);
        let Some(table) = wanted else { return };
        self.until(|progress| {
            progress.observed.all().get(machine).is_none_or(|gateway| gateway.has_settled(table))
        })
        .await;
    }

    async fn until_settled(&self, machines: &[Machine]) {
        let rounds = async {
            for _ in 0..ROUNDS {
                join_all(machines.iter().map(|machine| self.until_current(machine))).await;
            }
        };
        if timeout(SETTLE_MAX, rounds).await.is_err() {
            tracing::debug!(?machines, "going on, although a gateway lacks its table");
        }
    }

    fn is_failing(&self, machine: &Machine) -> bool {
        let progress = self.progress.borrow();
        let gateway = progress.observed.all().get(machine);
        gateway.is_some_and(|gateway| matches!(gateway.health, Health::Failing(_)))
    }

    /// Returns the connections from `machine` to `attempt` that are still in use.
    async fn drain_at(&self, machine: &Machine, attempt: Uuid, limits: DrainLimits) -> usize {
        if self.is_failing(machine) {
            tracing::debug!("not draining at {machine}, whose gateway does not answer");
            return 0;
        }
        let drain = async {
            self.until_current(machine).await;
            self.client(machine).drain(attempt, limits).await
        };
        match timeout(limits.longest() + SETTLE_MAX / 2, drain).await {
            Ok(Ok(Reply::Drained(left))) => left,
            other => {
                tracing::debug!(?other, "the gateway on {machine} has not confirmed a drain");
                0
            }
        }
    }

    async fn load_at(&self, machine: &Machine, services: Vec<String>) -> LoadReading {
        match timeout(LOAD_MAX, self.client(machine).load(services)).await {
            Ok(Ok(Reply::Load(load))) => LoadReading::of(load),
            Ok(Ok(Reply::Absent)) => LoadReading::of(0),
            other => {
                tracing::debug!(?other, "cannot read the load at {machine}");
                LoadReading::missing(&format!("the gateway on {machine} does not answer"))
            }
        }
    }
}

impl OtherProxies for Waiter {
    fn settle<'a>(&'a self, spec: &'a NodeSpec) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Some(host) = host_of(spec, &self.providers) else { return };
            let mut machines = vec![host.clone()];
            if let Some(needs) = self.progress.borrow().layout.get(&host) {
                machines.extend(needs.peers.keys().cloned());
            }
            self.until_settled(&machines).await;
        })
    }

    fn drain(&self, attempt: Uuid, limits: DrainLimits) -> BoxFuture<'static, usize> {
        let waiter = self.clone();
        Box::pin(async move {
            let callers = waiter.machines(|needs| !needs.pools.is_empty());
            let drains = callers.iter().map(|machine| waiter.drain_at(machine, attempt, limits));
            join_all(drains).await.into_iter().sum()
        })
    }

    fn load<'a>(&'a self, services: &'a [ResourceName]) -> BoxFuture<'a, LoadReading> {
        Box::pin(async move {
            let names: Vec<_> = services.iter().map(ToString::to_string).collect();
            let callers =
                self.machines(|needs| names.iter().any(|name| needs.pools.contains_key(name)));
            let readings = callers.iter().map(|machine| self.load_at(machine, names.clone()));
            join_all(readings).await.into_iter().fold(LoadReading::of(0), LoadReading::and)
        })
    }
}

/// Has the ingress answer the challenges of one order, until it is dropped.
pub struct Challenges {
    pub(crate) answers: watch::Sender<Answers>,
    pub(crate) waiter: Waiter,
    pub(crate) wake: Wake,
}

impl Challenges {
    /// Waits until every machine of the ingress has the answer, since the name may lead to any.
    pub async fn answer(&self, token: &str, text: &str) {
        self.answers.send_modify(|answers| {
            answers.insert(token.to_owned(), text.to_owned());
        });
        (self.wake)();
        self.waiter.until(|progress| progress.answers.contains_key(token)).await;
        let ingress = self.waiter.machines(|needs| needs.ingress.is_some());
        self.waiter.until_settled(&ingress).await;
    }
}

impl Drop for Challenges {
    fn drop(&mut self) {
        self.answers.send_replace(Answers::new());
    }
}
