//! The provision plugin, which passes each call to Levelhead on the node's machine.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use executor_plugin::{
    Abilities, AccessError, BoxFuture, Capabilities, EffectContext, Exec, ExecCall, ExecIo, Exit,
    FailedProbe, LogRequest, LogSender, Logs, NodeRef, ProbeCall, Provider as _, ProvisionPlugin,
    SessionSink, StartRequest, Stopped, Tunnels, Usage, UsageSample,
};
use executor_util::task::SpawnBoxed as _;
use reconciler_model::{
    effect::{Certainty, EffectFailure, ExitStatus, FailureClass, HookRun, NodeRequest},
    id::{Fence, LogicalNodeId},
    observed::{LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::task::JoinSet;

use super::{
    logs,
    machine::{Machine, on_machine},
    machines::Machines,
};

type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

pub(super) struct SshBootstrap(pub(super) Arc<Machines>);

pub(super) fn not_prepared() -> EffectFailure {
    let message = Redacted::new("the machine has not been set up for the node");
    EffectFailure { certainty: Certainty::Definite, class: FailureClass::Unavailable, message }
}

impl Machines {
    /// The machine of a lease, and the lease of the node on it.
    pub(super) fn node(
        &self,
        lease: &LeaseFacts,
        workload: Option<&ProviderMetadata>,
    ) -> Result<(Machine, LeaseFacts), EffectFailure> {
        let machine = self.of_lease(&lease.id, workload).ok_or_else(not_prepared)?;
        let node = machine.record.node.clone().ok_or_else(not_prepared)?;
        Ok((machine, node))
    }

    pub(super) fn of_node(&self, node: &NodeRef) -> Option<(Machine, NodeRef)> {
        let machine = self.of_lease(&node.lease.id, node.workload.as_ref())?;
        if machine.record.inherited.is_some() && machine.record.attempt != node.request.attempt {
            return None;
        }
        machine.node(node).map(|node| (machine, node))
    }
}

impl ProvisionPlugin for SshBootstrap {
    fn workload_abilities(&self) -> Abilities<'_> {
        Abilities {
            logs: Some(self),
            exec: Some(self),
            usage: Some(self),
            tunnels: Some(self),
            ..Abilities::default()
        }
    }

    fn extend_capabilities(&self, capabilities: &mut Capabilities) {
        *capabilities = super::capabilities(capabilities.clone());
    }

    fn start_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> Effect<'a, ProviderMetadata> {
        Box::pin(async move {
            let (machine, lease) = self.0.node(&start.lease, None)?;
            let (provider, mut start) =
                (&machine.connection.provider, StartRequest { lease, ..start.clone() });
            let workload = provider.start_bootstrap(ctx, &start, sink).await?;
            provider.describe_tunnels(ctx.attempt.uuid, &mut start.lease);
            let saved = self.0.save_node(&machine, start.lease).await;
            Ok(saved.as_ref().unwrap_or(&machine).journaled(&workload))
        })
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> Effect<'a, Stopped> {
        let stop = async move {
            if self.0.request(ctx.attempt.uuid).is_some() {
                return Ok(Stopped::Gracefully);
            }
            let Ok((machine, node)) = self.0.node(lease, Some(workload)) else {
                // The record is deleted with the machine. The inspection that follows confirms it.
                return Ok(Stopped::Gracefully);
            };
            machine
                .connection
                .provider
                .stop_workload(ctx, &node, &on_machine(workload), grace)
                .await
        };
        // After a definite failure the driver would retry for as long as the machine is unreachable.
        // After an ambiguous one it inspects, and then destroys a machine that is being deleted.
        Box::pin(async move {
            stop.await.map_err(|failure| {
                let is_final =
                    matches!(failure.class, FailureClass::Fenced | FailureClass::NotFound);
                let certainty = if is_final { failure.certainty } else { Certainty::Ambiguous };
                EffectFailure { certainty, ..failure }
            })
        })
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> Effect<'a, ()> {
        Box::pin(async move {
            let Ok((machine, node)) = self.0.node(lease, Some(workload)) else { return Ok(()) };
            machine.connection.provider.complete_bootstrap(ctx, &node, &on_machine(workload)).await
        })
    }

    fn run_hook<'a>(&'a self, ctx: &'a EffectContext, run: &'a HookRun) -> Effect<'a, ()> {
        Box::pin(async move {
            let (machine, lease) = self.0.node(&run.lease, None)?;
            machine.connection.provider.run_hook(ctx, &HookRun { lease, ..run.clone() }).await
        })
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        Box::pin(async move {
            let Ok((machine, lease)) = self.0.node(&call.lease, Some(&call.workload)) else {
                return ProbeAnswer::Unknown(not_prepared().message);
            };
            let call = ProbeCall { lease, workload: on_machine(&call.workload), ..call.clone() };
            machine.connection.provider.probe(&call).await
        })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let (machine, node) = self.0.node(lease, Some(workload)).ok()?;
        machine.connection.provider.watch(&node, &on_machine(workload))
    }

    fn remove_logs(&self, slot: &LogicalNodeId, _fence: Fence) {
        logs::remove(&self.0, slot);
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let close = |machine: Machine| async move { machine.connection.provider.close().await };
            let mut closing: JoinSet<_> = self.0.all().into_iter().map(close).collect();
            while closing.join_next().await.is_some() {}
        })
    }
}

impl Tunnels for SshBootstrap {
    fn route<'a>(
        &'a self,
        request: &'a NodeRequest,
        lease: Option<&'a LeaseFacts>,
        target: SocketAddr,
    ) -> Effect<'a, SocketAddr> {
        Box::pin(async move {
            // There is no machine yet. Addresses are filled again for the start.
            let Some(lease) = lease else { return Ok(target) };
            let (machine, node) = self.0.node(lease, None)?;
            machine.connection.provider.route(request, Some(&node), target).await
        })
    }

    fn reach<'a>(&'a self, node: &'a NodeRef) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async move {
            let found = self.0.node(&node.lease, node.workload.as_ref());
            let (machine, lease) = found.map_err(|it| it.message)?;
            machine.connection.provider.reach(&NodeRef { lease, ..node.clone() }).await
        })
    }

    fn release<'a>(&'a self, node: &'a NodeRef) -> BoxFuture<'a, ()> {
        Box::pin(self.0.remove(node.request.attempt.uuid))
    }

    fn check<'a>(&'a self, probe: FailedProbe<'a>) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async move {
            let (machine, node) = self.0.node(probe.lease, None).map_err(|it| it.message)?;
            machine.connection.provider.check(FailedProbe { lease: &node, ..probe }).await
        })
    }
}

impl Logs for SshBootstrap {
    fn stream<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(logs::send(&self.0, request, sink))
    }

    fn tail<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(async move {
            let Ok((machine, node)) = self.0.node(lease, None) else { return Redacted::default() };
            machine.connection.provider.last_lines(&node).await
        })
    }
}

impl Exec for SshBootstrap {
    fn run<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        Box::pin(async move {
            let found = self.0.of_node(&call.node);
            let (machine, node) =
                found.ok_or_else(|| AccessError::Failed(not_prepared().message))?;
            // The machine may have stopped since the journal saw its workload run.
            machine
                .connection
                .provider
                .exec(&ExecCall { node, has_ended: true, ..call.clone() }, io)
                .await
        })
    }
}

impl Usage for SshBootstrap {
    fn sample<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        Box::pin(async move {
            let mut readings = JoinSet::new();
            for (index, node) in nodes.iter().enumerate() {
                let Some((machine, node)) = self.0.of_node(node) else { continue };
                readings.spawn_boxed(async move {
                    let samples = machine.connection.provider.usage(&[node]).await;
                    (index, samples.ok().and_then(|mut samples| samples.pop()).flatten())
                });
            }
            let mut samples = vec![None; nodes.len()];
            while let Some(joined) = readings.join_next().await {
                if let Ok((index, sample)) = joined
                    && let Some(place) = samples.get_mut(index)
                {
                    *place = sample;
                }
            }
            Ok(samples)
        })
    }
}
