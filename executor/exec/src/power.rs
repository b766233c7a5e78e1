//! Stops and starts the machines of a program whose leases have `can_stop`.

use std::time::{Duration, Instant};

use executor_plugin::{BoxFuture, MachineLimit, NodeRef, RentedMachines, permit::Permit};
use reconciler_model::{
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
    tree::CollectTree as _,
};

use super::{
    plugin::{ExecPlugin, RESPONSE_MAX},
    request::{Call, Request},
};

type Outcome<'a, T> = BoxFuture<'a, Result<T, Redacted>>;

pub(super) fn add_fact(lease: &mut LeaseFacts, name: &str, value: &str) {
    let facts = lease.handle.iter().chain([(name, value)]);
    let facts = facts.map(|(name, value)| (name.to_owned(), value.to_owned())).collect_tree();
    lease.handle = ProviderMetadata::new(facts);
}

impl ExecPlugin {
    /// Tells the driver how long the machine of `lease` may be idle, if the file says so.
    pub(super) fn add_stop_after(&self, lease: &mut LeaseFacts) {
        if let Some(limit) = self.stop_after {
            add_fact(lease, ProviderMetadata::STOP_AFTER, &limit.as_millis().to_string());
        }
    }

    async fn switch(&self, call: Call, permit: &Permit, node: &NodeRef) -> Result<(), Redacted> {
        let NodeRef { request, lease, .. } = node;
        let entered = self.fences.enter(permit.fence(), Instant::now() + self.timeout).await;
        let _lock = entered.map_err(|failure| failure.message)?;
        let request = Request {
            lease: Some(lease),
            fence: Some(permit.fence()),
            ..Request::of_attempt(call, request.run, &request.slot, request.attempt)
        };
        self.observe(request, RESPONSE_MAX, |_| Ok(())).await
    }
}

impl RentedMachines for ExecPlugin {
    fn start<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, Option<Duration>> {
        Box::pin(async move { self.switch(Call::StartLease, permit, node).await.map(|()| None) })
    }

    fn stop<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, ()> {
        Box::pin(self.switch(Call::StopLease, permit, node))
    }

    /// Such a machine ends itself only through `shutdown_command`, which the bootstrap delivers.
    fn limit<'a>(
        &'a self,
        _permit: &'a Permit,
        _node: &'a NodeRef,
        _limit: MachineLimit,
    ) -> Outcome<'a, Option<Duration>> {
        Box::pin(async { Ok(None) })
    }
}
