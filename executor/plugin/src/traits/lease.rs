//! The plugin that gets a machine for a node.

use std::{
    collections::BTreeSet,
    future::ready,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, ResourceKind, RevisionDigest, Uuid},
    observed::{Endpoint, LeaseFacts},
    redact::Redacted,
};
use tokio::sync::Notify;

use super::{
    Abilities, Backend, BoxFuture, Capabilities, EffectContext, ImageRequest, ImageResponse,
    Leased, ResourceDirectory, ResourceHandler, Warning,
};

/// Creates, finds and destroys the machines that nodes run on.
///
/// A machine is anything that can hold one workload: a directory, a container or a rented server.
/// The claim on one machine is a *lease*. A [`ProvisionPlugin`](super::ProvisionPlugin) runs the
/// workload on it, and [`CompositeProvider`](super::CompositeProvider) joins one of each into the
/// [`Provider`](super::Provider) that the driver calls.
///
/// # Flow
///
/// For each attempt to run a node, the driver:
///
/// 1. calls [`create_lease`](Self::create_lease);
/// 2. calls [`lookup_endpoint`](Self::lookup_endpoint) until the machine has an address;
/// 3. starts, and later stops, the workload through the provision plugin;
/// 4. calls [`destroy_lease`](Self::destroy_lease), then [`inspect`](Self::inspect) to confirm that
///    the machine is gone.
///
/// It also calls [`list_owned`](Self::list_owned) periodically to find lost and leaked machines.
/// Calls for different attempts run concurrently. The driver handles timeouts, retries, backoff and
/// rate limits, so a plugin makes one try and reports what happened.
///
/// # Results
///
/// The methods that take an [`EffectContext`] are *effects*. Their results mean:
///
/// | Result | Meaning | The driver then |
/// |---|---|---|
/// | `Ok` | The effect took place. | records it and goes on |
/// | `Err`, definite | It did not take place and never will. | retries or holds, by failure class |
/// | `Err`, ambiguous | It may have taken place. | inspects the attempt first |
///
/// A missed deadline counts as ambiguous. When in doubt, report an ambiguous failure: a wrong
/// "definite" can leak or duplicate a machine.
///
/// # Guarantees that a plugin must give
///
/// - **Effects are idempotent.** The driver journals each effect before it makes the call, and may
///   repeat it after a crash with the same [`key`](EffectContext::key).
/// - **Machines outlive the driver.** Label each with its run, slot, attempt and fence, so that a
///   new process can find it.
/// - **Absence needs proof.** Report `Absent` or a `Complete` listing only if the backend said so.
/// - **Dropping a future is safe.** It ends the wait, but must not leave a machine that cannot be
///   found again.
///
/// The conformance suite, `executor::conformance`, tests a provider against this contract.
pub trait ProviderPlugin: Send + Sync {
    /// Returns the provider's capabilities. Called once; start from [`Capabilities::new`].
    fn capabilities(&self) -> Capabilities;

    /// The optional abilities that concern machines, such as images and volumes. Must return at
    /// once.
    fn abilities(&self) -> Abilities<'_> {
        Abilities::default()
    }

    /// Allocates a machine for an attempt, without starting the workload.
    ///
    /// If the attempt already has a machine, returns that one and creates nothing.
    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>>;

    /// Looks up the machine's address. `Ok(None)` means "not yet", and the driver asks again.
    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>>;

    /// Lists the machines of `run`, including those that an earlier driver created.
    ///
    /// Returns `Complete` if none can be missing, `Partial` if some may be, and `Unknown` if the
    /// backend could not be listed.
    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing>;

    /// Inspects the machine of one attempt. `lease` is `None` if no lease is recorded for it, for
    /// example because the response to `create_lease` was lost.
    ///
    /// - `Present`: the machine exists. Include the state of the workload and its last hook if the
    ///   backend reports them. Otherwise give `WorkloadState::Unknown`, and
    ///   [`inspect_workload`](super::ProvisionPlugin::inspect_workload) fills them in.
    /// - `Absent`: the machine is proven not to exist, so the driver may replace it.
    /// - `Unknown`: the backend gave no reliable answer. The driver concludes nothing.
    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection>;

    /// Destroys the machine and anything that still runs on it. Succeeds if it is already gone.
    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;

    /// Checks the driver's fence before each effect of the provision plugin. Must return at once.
    ///
    /// A plugin that declares [`Fencing::Enforced`](super::Fencing::Enforced) checks the fence in
    /// its own effects, and implements this method unless its provision plugin does the same. The
    /// default accepts every fence.
    ///
    /// # Errors
    /// Returns a definite failure of class `Fenced` if a higher fence has been seen.
    fn check_fence(&self, _fence: Fence) -> Result<(), EffectFailure> {
        Ok(())
    }

    /// True if listing and inspecting are fast and free, so that `status` may do so without a
    /// driver.
    fn is_cheap_to_inspect(&self) -> bool {
        false
    }

    /// The backend in use, or `None` if it cannot be configured, as with local processes.
    fn backend(&self) -> Option<&dyn Backend> {
        None
    }

    /// False if this kind of plugin cannot have created `lease`. Called for leases that record no
    /// backend.
    fn recognizes(&self, _lease: &LeaseFacts) -> bool {
        true
    }

    /// Used in place of [`Images::digests`](super::Images::digests) if that ability is missing.
    fn image_digests<'a>(
        &'a self,
        _image: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<String>, EffectFailure>> {
        super::abilities::id_as_digest(id)
    }

    /// Used in place of [`Abilities::image_store`] if that is missing.
    fn image_store(&self) -> Option<&dyn super::ImageStore> {
        None
    }

    /// Used in place of [`Images::resolve`](super::Images::resolve) if that ability is missing.
    fn image<'a>(&'a self, _request: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        Box::pin(ready(Ok(None)))
    }

    /// Used in place of [`Images::retain`](super::Images::retain) if that ability is missing.
    fn retain_images(&self, _run: Uuid, _in_use: &BTreeSet<RevisionDigest>) {}

    /// Used in place of [`Images::progress`](super::Images::progress) if that ability is missing.
    fn pulls(&self) -> Vec<super::PullProgress> {
        Vec::new()
    }

    /// Used in place of [`Warnings::current`](super::Warnings::current) if that ability is missing.
    fn warnings(&self, _run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        Box::pin(ready(Some(Vec::new())))
    }

    /// Used in place of [`Warnings::stale`](super::Warnings::stale) if that ability is missing.
    fn warnings_stale(&self) -> Option<Arc<Notify>> {
        None
    }

    /// If a proxy accepts connections for the machine, the time it may take to close one that
    /// nothing listens for. TCP probes wait this long.
    fn proxy_close_delay(&self) -> Option<Duration> {
        None
    }

    /// The host and port at which a probe reaches the machine's `port`. The default assumes that
    /// ports are not translated.
    fn port_address<'a>(
        &'a self,
        _lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(ready(Ok((endpoint.host.to_string(), port))))
    }

    /// The address of the driver's machine as a node with `spec` sees it. Services that the node
    /// uses also listen there. The default suits nodes that share this machine's loopback interface.
    ///
    /// A failure of class `Invalid` says why such a node cannot reach this machine.
    fn host_address<'a>(
        &'a self,
        _spec: &'a NodeSpec,
    ) -> BoxFuture<'a, Result<IpAddr, EffectFailure>> {
        Box::pin(ready(Ok(Ipv4Addr::LOCALHOST.into())))
    }

    /// Makes the data of `attempt` the data of `slot`, because that attempt now serves the slot.
    ///
    /// After a surge update this is called before the previous attempt is destroyed. It may be
    /// called repeatedly, and must return at once.
    fn promote_data(&self, _slot: &LogicalNodeId, _attempt: AttemptId) {}

    /// Used if no ability, such as [`Abilities::volumes`], handles resources of `kind`.
    fn resource_handler(&self, _kind: ResourceKind) -> Option<&dyn ResourceHandler> {
        None
    }

    /// Gives the provider the run's resource records, in which it finds the volumes and networks
    /// of a node. Called once, before any effect.
    fn set_resources(&self, _resources: ResourceDirectory) {}

    /// Finishes background work before the driver exits. No call follows, and machines stay up.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}
