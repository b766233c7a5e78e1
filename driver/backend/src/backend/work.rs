//! Keeps the work beside the steps away from another backend, where the same id may name somebody
//! else's machine.

use std::{net::SocketAddr, time::Duration};

use executor_plugin::{
    BoxFuture, Gateways, MachineLimit, NodeRef, Preparation, Prepare, RentedMachines, StageSink,
    permit::Permit,
};
use reconciler_core::{
    effect::{EffectFailure, FailureClass},
    id::Uuid,
    observed::{Endpoint, LeaseFacts},
    redact::Redacted,
};

use super::{checks::Guarded, record::unstamped};

type Outcome<'a, T> = BoxFuture<'a, Result<T, Redacted>>;

fn own_node(node: &NodeRef) -> NodeRef {
    let mut node = node.clone();
    node.lease = unstamped(&node.lease);
    node
}

impl Guarded {
    /// The permit is checked last, because asking the backend for its id takes time.
    async fn admit_work(
        &self,
        permit: &Permit,
        lease: Option<&LeaseFacts>,
    ) -> Result<(), Redacted> {
        if self.0.is_gone().await {
            return Err(self.0.gone_reason());
        }
        self.admit(lease).await.map_err(|failure| failure.message)?;
        Ok(permit.check()?)
    }

    fn own_machines(&self) -> Result<&dyn RentedMachines, Redacted> {
        let machines = self.0.provider.abilities().machines;
        machines.ok_or_else(|| Redacted::new("its provider cannot stop and start machines"))
    }

    fn own_gateways(&self) -> Result<&dyn Gateways, Redacted> {
        let gateways = self.0.provider.abilities().gateways;
        gateways.ok_or_else(|| Redacted::new("its provider has no gateways"))
    }
}

#[deny(clippy::missing_trait_methods)]
impl RentedMachines for Guarded {
    fn start<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, Option<Duration>> {
        Box::pin(async move {
            self.admit_work(permit, Some(&node.lease)).await?;
            self.own_machines()?.start(permit, &own_node(node)).await
        })
    }

    fn stop<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, ()> {
        Box::pin(async move {
            self.admit_work(permit, Some(&node.lease)).await?;
            self.own_machines()?.stop(permit, &own_node(node)).await
        })
    }

    fn limit<'a>(
        &'a self,
        permit: &'a Permit,
        node: &'a NodeRef,
        limit: MachineLimit,
    ) -> Outcome<'a, Option<Duration>> {
        Box::pin(async move {
            // The limit travels over the machine's own login, and must arrive even while the backend's
            // API hangs. So this relies on the id that the last listing or effect has seen.
            self.0.check_lease(Some(&node.lease))?;
            self.own_machines()?.limit(permit, &own_node(node), limit).await
        })
    }

    fn claim<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, ()> {
        Box::pin(async move {
            // This does not call the backend.
            self.0.check_lease(Some(&node.lease))?;
            self.own_machines()?.claim(permit, &own_node(node)).await
        })
    }

    fn has_commands<'a>(&'a self, node: &'a NodeRef) -> Outcome<'a, bool> {
        Box::pin(async move { self.own_machines()?.has_commands(&own_node(node)).await })
    }

    fn peer_endpoint(&self, node: &NodeRef) -> Option<Endpoint> {
        self.0.provider.abilities().machines?.peer_endpoint(&own_node(node))
    }
}

impl Prepare for Guarded {
    fn prepare<'a>(
        &'a self,
        permit: &'a Permit,
        request: &'a Preparation,
        report: &'a StageSink,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            let Some(own) = self.0.provider.abilities().prepare else { return Ok(()) };
            // A machine that is not reached now is prepared when it gets a lease.
            let unreached = |failure| EffectFailure { class: FailureClass::Unavailable, ..failure };
            self.admit(None).await.map_err(unreached)?;
            permit.check()?;
            own.prepare(permit, request, report).await
        })
    }
}

#[deny(clippy::missing_trait_methods)]
impl Gateways for Guarded {
    fn ask<'a>(&'a self, site: &'a str, run: Uuid, request: String) -> Outcome<'a, String> {
        Box::pin(async move { self.own_gateways()?.ask(site, run, request).await })
    }

    fn change<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        run: Uuid,
        request: String,
    ) -> Outcome<'a, String> {
        Box::pin(async move {
            self.admit_work(permit, None).await?;
            self.own_gateways()?.change(permit, site, run, request).await
        })
    }

    fn peer_address<'a>(&'a self, site: &'a str) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move { self.0.provider.abilities().gateways?.peer_address(site).await })
    }

    fn on_host(&self, attempt: Uuid, lease: &LeaseFacts, seen: &Endpoint) -> Option<Endpoint> {
        self.0.provider.abilities().gateways?.on_host(attempt, &unstamped(lease), seen)
    }

    fn tunnels<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        run: Uuid,
        targets: &'a [SocketAddr],
    ) -> Outcome<'a, Vec<SocketAddr>> {
        Box::pin(async move {
            self.admit_work(permit, None).await?;
            self.own_gateways()?.tunnels(permit, site, run, targets).await
        })
    }
}
