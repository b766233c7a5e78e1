//! `Provider`: the lease side (`create`, `lookup`, `list`, `inspect`, `destroy`) and the bootstrap side
//! (`start`, `cancel`, `complete`, `watch`) of one kind of ground.

use std::{collections::BTreeSet, future::Future, pin::Pin, sync::Arc, time::Duration};

use reconciler_core::{
    effect::{
        Certainty, EffectFailure, ExitStatus, FailureClass, HookRun, Inspection, Listing,
        NodeRequest,
    },
    id::{AttemptId, Fence, LogicalNodeId, RevisionDigest, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::Notify;

use super::{
    backend::Backend,
    capabilities::Capabilities,
    context::EffectContext,
    image::{ImageRequest, ImageResponse},
    probe::ProbeCall,
    session::{SessionSink, StartRequest},
    warning::Warning,
};

/// Work under way; dropping it cancels the waiting, never the effect.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A new lease, and its endpoint where it is known at once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leased {
    /// The lease.
    pub lease: LeaseFacts,
    /// Where it is reached.
    pub endpoint: Option<Endpoint>,
}

/// How a watched workload ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exit {
    /// How.
    pub status: ExitStatus,
    /// Its last lines, cleaned.
    pub tail: Redacted,
}

/// How a workload was stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stopped {
    /// It exited within the grace period or was not running, or the provider cannot tell.
    Gracefully,
    /// At least one of its processes got SIGKILL after the grace period.
    Killed,
}

/// One kind of ground on which nodes live.
///
/// # Guarantees that callers rely on
/// - `create_lease` and `start_bootstrap` with a key that was used before *adopt* what that key made; they never
///   make a second one (D7).
/// - `run_hook` with a key whose hook completed succeeds and runs nothing: a hook completes once for each key. A look
///   says what became of the key that was begun last, so that one whose answer was lost is not repeated blind.
/// - `cancel_bootstrap`, `complete_bootstrap` and `destroy_lease` of something absent succeed (R69).
/// - Every error says whether the effect may have happened all the same. When in doubt: ambiguous.
/// - `start_bootstrap` and `run_hook` give what they start the secrets of its spec, read at that moment, and keep the
///   values nowhere else. What a provider quotes of others is cleaned of them before it is cut.
/// - A listing is `Complete` only if the provider vouches for it (C1).
pub trait Provider: Send + Sync {
    /// What it can do.
    fn capabilities(&self) -> &Capabilities;

    /// True if listing and inspecting are fast and cost nothing, so that `status` may do so without a driver.
    fn is_cheap_to_inspect(&self) -> bool {
        false
    }

    /// The backend that it points to. `None` if it cannot point elsewhere, as with local processes.
    fn backend(&self) -> Option<&dyn Backend> {
        None
    }

    /// False if a provider of this kind cannot have made `lease`. Asked for leases that record no backend.
    fn recognizes(&self, _lease: &LeaseFacts) -> bool {
        true
    }

    /// Finds or locks the image of a revision within a bound of its own; knows none where it keeps no images itself.
    fn image<'a>(&'a self, _ask: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Reports the revisions whose locked images must stay available. The images of other revisions may be released.
    ///
    /// Returns at once, and is called within the runtime. `close` finishes any work that this begins.
    fn retain_images(&self, _run: Uuid, _in_use: &BTreeSet<RevisionDigest>) {}

    /// The current warnings about the nodes of `run`; `None` if they cannot be determined within a few seconds.
    fn warnings(&self, _run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        Box::pin(std::future::ready(Some(Vec::new())))
    }

    /// Gets `notify_one` whenever the warnings may have changed; `None` if the provider has no warnings.
    fn warnings_stale(&self) -> Option<Arc<Notify>> {
        None
    }

    /// Allocates a lease for an attempt without running anything.
    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>>;

    /// Asks where a lease is reached; `None` means not yet, which is no failure.
    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>>;

    /// Lists everything that it holds for `run`.
    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing>;

    /// Looks at one attempt by its id; the lease narrows the search where it is known.
    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection>;

    /// Gives a lease back.
    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;

    /// Runs the verify commands, then starts the workload; complete as soon as it was started.
    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>>;

    /// Ends session and workload: politely, and after `grace` by force.
    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;

    /// Does the same as [`Self::cancel_bootstrap`], and reports whether SIGKILL was needed. The dispatcher calls this
    /// method; the default calls `cancel_bootstrap`.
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

    /// Closes the session of a member that joined; the workload goes on.
    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;

    /// Runs a hook on a lease to its end; succeeds if it ended with status 0.
    ///
    /// A hook that failed is a definite failure of class `Workload`, also one that took too long: it was ended.
    fn run_hook<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        _run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        hooks_unsupported()
    }

    /// Asks a workload by a command in its own ground; passes if that ends with status 0 in time.
    ///
    /// A command that is not there, fails or takes too long is a failure; what the provider itself cannot do is unknown.
    fn probe<'a>(&'a self, _ask: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        probes_unsupported()
    }

    /// Where a relay accepts connections in a node's place: how long it may take to hang up if nothing listens there.
    fn relay(&self) -> Option<Duration> {
        None
    }

    /// The host and port at which a probe reaches a port that it names by number.
    ///
    /// The default is that port on the endpoint's host. A provider that translates ports overrides it.
    fn port_address<'a>(
        &'a self,
        _lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(std::future::ready(Ok((endpoint.host.to_string(), port))))
    }

    /// The last lines of what runs on a lease, cleaned; empty where the provider keeps no output.
    fn last_lines<'a>(&'a self, _lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(std::future::ready(Redacted::default()))
    }

    /// Waits until a workload ends, where the provider can notice that by itself; `None` where only looks tell.
    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>>;

    /// Drops what it keeps for people of a slot that is gone for good, such as the output of its last attempt.
    ///
    /// Returns at once, and is called within the runtime. It changes nothing that runs, and still is a controller's deed:
    /// a provider that enforces fences keeps everything where a newer one was seen.
    fn forget(&self, _slot: &LogicalNodeId, _fence: Fence) {}

    /// Learns that `attempt` serves `slot`, so that its data is the slot's data from now on.
    ///
    /// After a surge update this is called before the previous attempt is destroyed. It may be called repeatedly, and
    /// must return at once.
    fn serves(&self, _slot: &LogicalNodeId, _attempt: AttemptId) {}

    /// Finishes what was put off, before the controller ends; nothing is asked of the provider after that.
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
