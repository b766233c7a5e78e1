//! Removes what the driver of a lost server has started on that server since it returned.
//!
//! Its journal is about to be set aside, so no driver would ever stop those nodes. Their data stays.

use std::time::{Duration, Instant};

use checkpoint::{local::paths::StatePaths, model::recovered::Recovered, read_journal};
use driver_controller::StartMode;
use executor_gateway::protocol::{Member, Request};
use executor_plugin::EffectContext;
use executor_remote::link::Target;
use reconciler_core::{
    effect::{CommandKind, idempotency_key},
    id::{Fence, OperationId, StepId, Uuid},
    observed::NodeRecord,
};
use tui_session::{
    context::Context,
    output::exit::{Exit, Failure, chain},
};

use super::serve::Server;
use crate::{
    error::{Outcome, cannot},
    hosts,
    messages::{KnownNodes, Retirement},
};

/// The time for one node, beside its `stop_grace`.
const REMOVAL_TIME_MAX: Duration = Duration::from_secs(30);

impl Server<'_> {
    pub(super) fn known_nodes(&self, host: &Target) -> Outcome<KnownNodes> {
        let journal = read(&self.home.state())?;
        let providers = self.home.delivered()?.map(|file| file.startup.providers);
        let name = hosts::name_of(&providers.unwrap_or_default(), host);
        let attempts = journal.records.iter().flat_map(NodeRecord::attempts);
        let there = attempts.filter(|node| node.may_own() && node.spec.site() == Some(&name));
        Ok(KnownNodes {
            fence: journal.fence,
            attempts: there.map(|node| node.attempt.uuid).collect(),
        })
    }

    /// Call it once the driver has stopped.
    pub(super) fn remove_leftovers(&self, context: &Context, retirement: &Retirement) -> Outcome {
        let journal = read(&context.paths)?;
        let options = context.options(StartMode::Waiting, Duration::ZERO);
        let providers = options.all_providers();
        let local = options.machine_local();
        let host = hosts::name_of(&providers, &retirement.own);
        let run = context.loaded.shape.uuid;
        // The host may have seen the successor's fence already, and must go on accepting that.
        let KnownNodes { fence, attempts } = &retirement.known;
        let mut outcome = Ok(());
        for node in journal.records.iter().flat_map(NodeRecord::attempts) {
            let is_here = node.spec.site() == Some(&host) || local.contains(&node.spec.provider);
            if is_here
                && !attempts.contains(&node.attempt.uuid)
                && let Err(failure) = self.runtime.block_on(remove(context, node, run, *fence))
            {
                let message = format!("{} may still run: {}", node.slot, failure.message);
                outcome = Err(Failure { message, ..failure });
            }
        }
        outcome?;
        if retirement.is_listed {
            return Ok(());
        }
        for provider in hosts::ssh_providers(&providers) {
            let member = Member { run, name: format!("{provider}/{host}") };
            let request = Request::Remove { member, fence: Some(*fence) };
            let removed = self.runtime.block_on(executor_gateway::send(&self.hello.root, &request));
            removed.map_err(cannot("remove the run from the gateway"))?;
        }
        Ok(())
    }
}

fn read(paths: &StatePaths) -> Outcome<Recovered> {
    let journal = read_journal(paths.dir()).and_then(|mut reader| reader.recovered());
    journal.map_err(|error| Failure::new(Exit::Journal, chain(&error)))
}

async fn remove(context: &Context, node: &NodeRecord, run: Uuid, fence: Fence) -> Outcome {
    let unavailable = |message: String| Failure::new(Exit::Unavailable, message);
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    let name = &node.spec.provider;
    let declared = options.all_providers().remove(name);
    let (Some(lease), Some(declared)) = (node.stage.lease(), declared) else { return Ok(()) };
    let Some(factory) = options.catalogue.get(&declared.kind) else { return Ok(()) };
    let provider = factory
        .build(&declared.options, &options.provider_env(name))
        .map_err(|error| unavailable(error.to_string()))?;
    let grace = Duration::from_millis(node.policy.stop_grace.get());
    let effect = |kind: CommandKind| EffectContext {
        run,
        slot: node.slot.clone(),
        attempt: node.attempt,
        operation: OperationId::default(),
        step: StepId::default(),
        key: idempotency_key(node.attempt.uuid, kind, "retired"),
        fence,
        deadline: Instant::now() + grace + REMOVAL_TIME_MAX,
    };
    let stop = effect(CommandKind::CancelBootstrap);
    if let Some(workload) = node.stage.workload()
        && let Err(failure) = provider.cancel_bootstrap(&stop, lease, workload, grace).await
    {
        tracing::debug!(error = %failure.message, slot = %node.slot, "cannot stop a node in order");
    }
    let destroyed = provider.destroy_lease(&effect(CommandKind::DestroyLease), lease).await;
    provider.close().await;
    destroyed.map_err(|failure| unavailable(failure.message.to_string()))
}
