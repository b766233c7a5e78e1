//! The plugin that runs a node's workload on its machine.

use std::{future::ready, time::Duration};

use reconciler_model::{
    effect::{EffectFailure, ExitStatus, HookRun, HookSight, WorkloadState},
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};

use super::{
    Abilities, BoxFuture, Capabilities, EffectContext, Exit, ProbeCall, SessionSink, StartRequest,
    Stopped,
    access::{
        AccessError, ExecCall, ExecIo, LogRequest, LogSender, NodeRef, UsageSample, unsupported,
    },
    provider::{hooks_unsupported, probes_unsupported},
};

/// The attempt whose workload is to be inspected, and the machine that was found for it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct WorkloadQuery<'a> {
    /// The run.
    pub run: Uuid,
    /// The slot.
    pub slot: &'a LogicalNodeId,
    /// The attempt.
    pub attempt: AttemptId,
    /// The lease of the machine.
    pub lease: &'a LeaseFacts,
    /// The address of the machine, if the provider plugin reported one.
    pub endpoint: Option<&'a Endpoint>,
}

/// The state of a workload, as its provision plugin found it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WorkloadInspection {
    /// The state of the workload.
    pub workload: WorkloadState,
    /// The state of the hook that was started last.
    pub hook: HookSight,
}

impl WorkloadInspection {
    /// An inspection with no information about hooks.
    pub fn new(workload: WorkloadState) -> Self {
        Self { workload, hook: HookSight::default() }
    }
}

/// Starts, observes and stops the workload on a machine from a
/// [`ProviderPlugin`](super::ProviderPlugin).
///
/// Only [`start_workload`](Self::start_workload) and [`stop_workload`](Self::stop_workload) are
/// required. Also implement [`inspect_workload`](Self::inspect_workload), unless the provider
/// plugin's own inspection covers the workload.
///
/// # Flow
///
/// Once a machine has an endpoint, the driver:
///
/// 1. calls `start_workload`;
/// 2. calls [`complete_bootstrap`](Self::complete_bootstrap) when the node has joined;
/// 3. follows the workload through [`watch`](Self::watch), inspections and probes;
/// 4. calls `stop_workload`. It may then start the workload again on the same machine.
///
/// The group's hooks run between these steps, through [`run_hook`](Self::run_hook).
///
/// # Results
///
/// Effects report success, definite failure or ambiguous failure, with the
/// [same meaning](super::ProviderPlugin#results) as for a provider plugin.
///
/// # Guarantees that a plugin must give
///
/// - **Effects are idempotent.** A repeated [`key`](EffectContext::key) never starts a second
///   workload, and never reruns a hook that completed.
/// - **Workloads outlive the driver.** A new process must be able to inspect and stop them.
/// - **Secrets stay private.** Read them when a workload or hook starts, store them nowhere else,
///   and redact them from output before truncating it.
pub trait ProvisionPlugin: Send + Sync {
    /// Runs the verify commands and starts the workload, reporting progress to `sink`.
    ///
    /// Returns as soon as the workload has started; it need not be ready. The returned metadata,
    /// such as a process id, is journaled and passed to later calls. If this key already started a
    /// workload, returns the metadata of that one.
    fn start_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>>;

    /// Stops the workload gracefully, and kills it after `grace`.
    ///
    /// `Ok` means that it no longer runs. Succeeds if the workload or the machine is already gone.
    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>>;

    /// Inspects the workload on a machine that the provider plugin has just found.
    ///
    /// - `Ok(Some(_))` replaces the provider plugin's report of the workload and its last hook.
    /// - `Ok(None)`, the default, keeps that report.
    /// - `Err` gives the reason why the machine could not be asked. The whole inspection is then
    ///   `Unknown`: an unreachable machine is never taken for an absent one.
    fn inspect_workload<'a>(
        &'a self,
        _query: WorkloadQuery<'a>,
    ) -> BoxFuture<'a, Result<Option<WorkloadInspection>, Redacted>> {
        Box::pin(ready(Ok(None)))
    }

    /// Adds this plugin's features, such as `hooks`, `probes` and `secrets`, to the capabilities
    /// of the provider plugin. Called once.
    fn extend_capabilities(&self, _capabilities: &mut Capabilities) {}

    /// The optional abilities that concern workloads, such as logs and exec. They take precedence
    /// over those of the provider plugin. Must return at once.
    fn workload_abilities(&self) -> Abilities<'_> {
        Abilities::default()
    }

    /// Releases whatever the start needed, once the node has joined. The workload keeps running.
    ///
    /// Succeeds if there is nothing to release.
    fn complete_bootstrap<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(ready(Ok(())))
    }

    /// Runs a hook to completion, and succeeds if it exits with status 0.
    ///
    /// A hook that fails, or is killed at its timeout, is a definite failure of class `Workload`.
    /// Inspections must report the last hook, so that it is not rerun after a lost response.
    fn run_hook<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        _run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        hooks_unsupported()
    }

    /// Runs a command probe on the machine. It passes if the command exits with status 0 in time.
    ///
    /// A command that is missing, fails or times out fails the probe. If the plugin itself cannot
    /// run it, the result is `Unknown`.
    fn probe<'a>(&'a self, _call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        probes_unsupported()
    }

    /// Returns a future that resolves when the workload exits.
    ///
    /// With `None`, the default, the driver notices an exit at the next listing or inspection.
    fn watch(
        &self,
        _lease: &LeaseFacts,
        _workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        None
    }

    /// Used in place of [`Abilities::tunnels`] if that is missing.
    fn tunnels(&self) -> Option<&dyn super::Tunnels> {
        None
    }

    /// Used in place of [`Logs::tail`](super::Logs::tail) if that ability is missing.
    fn log_tail<'a>(&'a self, _lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(ready(Redacted::default()))
    }

    /// Used in place of [`Logs::stream`](super::Logs::stream) if that ability is missing.
    fn logs<'a>(
        &'a self,
        _request: &'a LogRequest,
        _sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        unsupported()
    }

    /// Used in place of [`Exec::run`](super::Exec::run) if that ability is missing.
    fn exec<'a>(
        &'a self,
        _call: &'a ExecCall,
        _io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        unsupported()
    }

    /// Used in place of [`Usage::sample`](super::Usage::sample) if that ability is missing.
    fn usage<'a>(
        &'a self,
        _nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        unsupported()
    }

    /// Deletes the saved output of a slot that was removed for good. Must return at once.
    ///
    /// A plugin that enforces fences deletes nothing if it has seen a higher one.
    fn remove_logs(&self, _slot: &LogicalNodeId, _fence: Fence) {}

    /// Finishes background work before the driver exits. No call follows, and workloads keep
    /// running.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}
