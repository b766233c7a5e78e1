//! The interface through which the driver calls a provider.

use std::{
    collections::BTreeSet,
    future::Future,
    net::{IpAddr, Ipv4Addr},
    pin::Pin,
    sync::Arc,
    time::{Duration, Instant},
};

use reconciler_model::{
    desired::NodeSpec,
    effect::{
        Certainty, EffectFailure, ExitStatus, FailureClass, HookRun, Inspection, Listing,
        NodeRequest,
    },
    id::{
        AttemptId, Fence, IdempotencyKey, LogicalNodeId, OperationId, ResourceKind, RevisionDigest,
        StepId, Uuid,
    },
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use super::{
    abilities::{Abilities, id_as_digest},
    access::{
        AccessError, ExecCall, ExecIo, LogRequest, LogSender, NodeRef, Sites, UsageSample,
        unsupported,
    },
    backend::Backend,
    capabilities::Capabilities,
    image::{ImageRequest, ImageResponse},
    probe::ProbeCall,
    resource::{ResourceDirectory, ResourceHandler},
    session::{SessionSink, StartRequest},
    warning::Warning,
};

/// A boxed future. Dropping it ends the wait, but does not undo or cancel the effect.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The result of creating a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leased {
    /// The lease.
    pub lease: LeaseFacts,
    /// The address of the machine, if it is already known.
    pub endpoint: Option<Endpoint>,
}

/// The exit of a watched workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exit {
    /// The exit status.
    pub status: ExitStatus,
    /// The last lines of output, redacted.
    pub tail: Redacted,
}

/// How a workload was stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Stopped {
    /// It exited within the grace period or was not running, or the provider cannot tell.
    Gracefully,
    /// At least one of its processes got SIGKILL after the grace period.
    Killed,
}

/// A backend that creates and runs nodes, such as local processes or a Docker Engine.
///
/// A new provider should implement [`ProviderPlugin`](super::ProviderPlugin) and
/// [`ProvisionPlugin`](super::ProvisionPlugin), which document the contract in full, and use
/// [`CompositeProvider`](super::CompositeProvider).
///
/// # Optional abilities
///
/// A provider returns them from [`abilities`](Self::abilities). The methods that are documented as
/// calling an ability, such as [`logs`](Self::logs), do so by default, and give a neutral result if
/// it is missing. Call those methods where they exist, because a provider may override them instead
/// of returning the ability. A new ability is only a field of [`Abilities`], and gets no method here.
///
/// # Guarantees that callers rely on
/// - If `create_lease` or `start_bootstrap` is repeated with the same key, it adopts the earlier
///   result and never creates a second one.
/// - A hook completes once per key: repeating it succeeds and runs nothing. Inspections report the
///   last hook, so that one whose response was lost is not rerun.
/// - `cancel_bootstrap`, `complete_bootstrap` and `destroy_lease` succeed if their target is
///   already gone.
/// - Every error says whether the effect may have happened. When in doubt, it is ambiguous.
/// - `start_bootstrap` and `run_hook` read the spec's secrets at that moment, pass them to the
///   process and store them nowhere else. Output is redacted before it is truncated.
/// - A listing is `Complete` only if nothing can be missing from it.
pub trait Provider: Send + Sync {
    /// The provider's capabilities.
    fn capabilities(&self) -> &Capabilities;

    /// The provider's optional abilities. Must return at once.
    fn abilities(&self) -> Abilities<'_> {
        Abilities::default()
    }

    /// True if listing and inspecting are fast and cost nothing, so that `status` may do so without
    /// a driver.
    fn is_cheap_to_inspect(&self) -> bool {
        false
    }

    /// The backend that it points to. `None` if it cannot point elsewhere, as with local processes.
    fn backend(&self) -> Option<&dyn Backend> {
        None
    }

    /// Returns [`Abilities::hosts`].
    fn sites(&self) -> Option<&dyn Sites> {
        self.abilities().hosts
    }

    /// False if a provider of this kind cannot have made `lease`. Asked for leases that record no
    /// backend.
    fn recognizes(&self, _lease: &LeaseFacts) -> bool {
        true
    }

    /// Calls [`Sites::confirm_replaced`].
    ///
    /// # Errors
    /// Fails if the confirmation cannot be recorded.
    fn confirm_sites(&self, force: bool) -> std::io::Result<Vec<String>> {
        self.sites().map_or(Ok(Vec::new()), |sites| sites.confirm_replaced(force))
    }

    /// Calls [`Images::digests`](super::Images::digests).
    fn image_digests<'a>(
        &'a self,
        image: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<String>, EffectFailure>> {
        match self.abilities().images {
            Some(images) => images.digests(image, id),
            None => id_as_digest(id),
        }
    }

    /// Calls [`Images::resolve`](super::Images::resolve).
    fn image<'a>(&'a self, request: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        match self.abilities().images {
            Some(images) => images.resolve(request),
            None => Box::pin(std::future::ready(Ok(None))),
        }
    }

    /// Calls [`Images::retain`](super::Images::retain).
    fn retain_images(&self, run: Uuid, in_use: &BTreeSet<RevisionDigest>) {
        if let Some(images) = self.abilities().images {
            images.retain(run, in_use);
        }
    }

    /// Returns [`Abilities::image_store`].
    fn image_store(&self) -> Option<&dyn super::ImageStore> {
        self.abilities().image_store
    }

    /// Calls [`Images::progress`](super::Images::progress).
    fn pulls(&self) -> Vec<super::PullProgress> {
        self.abilities().images.map(super::Images::progress).unwrap_or_default()
    }

    /// Calls [`Warnings::current`](super::Warnings::current).
    fn warnings(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        match self.abilities().warnings {
            Some(warnings) => warnings.current(run),
            None => Box::pin(std::future::ready(Some(Vec::new()))),
        }
    }

    /// Calls [`Warnings::stale`](super::Warnings::stale).
    fn warnings_stale(&self) -> Option<Arc<Notify>> {
        self.abilities().warnings?.stale()
    }

    /// Allocates a lease for an attempt without running anything.
    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>>;

    /// Looks up the address of a lease. `Ok(None)` means that it has none yet.
    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>>;

    /// Lists the leases of `run`.
    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing>;

    /// Inspects one attempt. Its lease, if known, narrows the search.
    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection>;

    /// Destroys a lease.
    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;

    /// Runs the verify commands and starts the workload. Returns as soon as it has started.
    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>>;

    /// Stops the session and the workload gracefully, and kills them after `grace`.
    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;

    /// Does the same as [`Self::cancel_bootstrap`], and reports whether SIGKILL was needed. The
    /// dispatcher calls this method; the default calls `cancel_bootstrap`.
    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>> {
        let cancelled = self.cancel_bootstrap(ctx, lease, workload, grace);
        Box::pin(async move { cancelled.await.map(|()| Stopped::Gracefully) })
    }

    /// Closes the bootstrap session of a node that has joined. The workload keeps running.
    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;

    /// Runs a hook to completion, and succeeds if it exits with status 0.
    ///
    /// A hook that fails, or is killed at its timeout, is a definite failure of class `Workload`.
    fn run_hook<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        _run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        hooks_unsupported()
    }

    /// Runs a command probe on the node's machine. It passes if the command exits with status 0 in
    /// time.
    ///
    /// A command that is missing, fails or times out fails the probe. If the provider itself cannot
    /// run it, the result is `Unknown`.
    fn probe<'a>(&'a self, _request: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        probes_unsupported()
    }

    /// If a proxy accepts connections for nodes, the time it may take to close one that nothing
    /// listens for.
    fn relay(&self) -> Option<Duration> {
        None
    }

    /// The host and port at which a probe reaches a port that it names by number.
    ///
    /// The default is that port on the endpoint's host. A provider that translates ports overrides
    /// it.
    fn port_address<'a>(
        &'a self,
        _lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(std::future::ready(Ok((endpoint.host.to_string(), port))))
    }

    /// The address of the driver's machine as a node with `spec` sees it. Services that the node
    /// uses also listen there. The default suits nodes that share this machine's loopback interface.
    ///
    /// A failure of class `Invalid` says why such a node cannot reach this machine.
    fn host_address<'a>(
        &'a self,
        _spec: &'a NodeSpec,
    ) -> BoxFuture<'a, Result<IpAddr, EffectFailure>> {
        Box::pin(std::future::ready(Ok(Ipv4Addr::LOCALHOST.into())))
    }

    /// Returns [`Abilities::tunnels`].
    fn tunnels(&self) -> Option<&dyn super::Tunnels> {
        self.abilities().tunnels
    }

    /// Calls [`Logs::tail`](super::Logs::tail).
    fn last_lines<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        match self.abilities().logs {
            Some(logs) => logs.tail(lease),
            None => Box::pin(std::future::ready(Redacted::default())),
        }
    }

    /// Returns a future that resolves when the workload exits, or `None` if only inspections can
    /// detect that.
    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>>;

    /// Calls [`Logs::stream`](super::Logs::stream).
    fn logs<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        match self.abilities().logs {
            Some(logs) => logs.stream(request, sink),
            None => unsupported(),
        }
    }

    /// Calls [`Exec::run`](super::Exec::run).
    fn exec<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        match self.abilities().exec {
            Some(exec) => exec.run(call, io),
            None => unsupported(),
        }
    }

    /// Calls [`Usage::sample`](super::Usage::sample).
    fn usage<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        match self.abilities().usage {
            Some(usage) => usage.sample(nodes),
            None => unsupported(),
        }
    }

    /// Deletes the saved output of a slot that was removed for good.
    ///
    /// Returns at once, and is called within the runtime. A provider that enforces fences deletes
    /// nothing if it has seen a higher one.
    fn forget(&self, _slot: &LogicalNodeId, _fence: Fence) {}

    /// Learns that `attempt` serves `slot`, so that its data is the slot's data from now on.
    ///
    /// After a surge update this is called before the previous attempt is destroyed. It may be
    /// called repeatedly, and must return at once.
    fn serves(&self, _slot: &LogicalNodeId, _attempt: AttemptId) {}

    /// Returns the ability that handles resources of `kind`, such as [`Abilities::volumes`].
    fn resource_handler(&self, kind: ResourceKind) -> Option<&dyn ResourceHandler> {
        self.abilities().handler(kind)
    }

    /// Gives the provider the run's resource records, in which it finds the volumes and networks
    /// of a node. Called once, before any effect.
    fn set_resources(&self, _resources: ResourceDirectory) {}

    /// Finishes background work before the driver exits. Only a call of `exec` may outlast this.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}

pub(super) fn hooks_unsupported<'a>() -> BoxFuture<'a, Result<(), EffectFailure>> {
    Box::pin(std::future::ready(Err(EffectFailure {
        certainty: Certainty::Definite,
        class: FailureClass::Invalid,
        message: Redacted::new("this provider does not support hooks"),
    })))
}

pub(super) fn probes_unsupported<'a>() -> BoxFuture<'a, ProbeAnswer> {
    let why = Redacted::new("this provider does not support command probes");
    Box::pin(std::future::ready(ProbeAnswer::Unknown(why)))
}

/// Identifies an effect, and carries its idempotency key, fence and deadline.
#[derive(Clone, Debug)]
pub struct EffectContext {
    /// The run.
    pub run: Uuid,
    /// The slot that the effect acts on.
    pub slot: LogicalNodeId,
    /// The attempt that the effect acts on.
    pub attempt: AttemptId,
    /// The operation that the effect is part of.
    pub operation: OperationId,
    /// The step within that operation.
    pub step: StepId,
    /// The idempotency key, which is the same when a request is repeated.
    pub key: IdempotencyKey,
    /// The driver's epoch. A provider that enforces fences rejects one lower than it has seen.
    pub fence: Fence,
    /// The time at which the dispatcher stops waiting. A provider should end its own work by then.
    pub deadline: Instant,
}
