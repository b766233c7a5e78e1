//! A `ClusterManager` that runs on the fake provider, in place of a driver, on pretend time.

use std::{
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Waker},
    time::{Duration, Instant},
};

use executor::plugin::{EffectContext, Provider, StartRequest};
use reconciler_core::{
    ClusterManager,
    desired::ClusterShape,
    effect::{Action, EffectOutcome, EffectResult, NodeManagerCommand},
    id::{Fence, OperationId, StepId},
    manager::{Request, Response, Task},
    time::{Millis, Timestamp},
};

use super::{provider::provider_of, test_env::uuid, world::World};

/// The time without a command after which a fleet has settled. It spans several rounds of inspections.
const QUIET: Millis = Millis::from_secs(20);

pub(crate) struct Managed {
    pub(crate) fleet: ClusterManager,
    pub(crate) world: World,
    now: Timestamp,
}

impl Managed {
    pub(crate) fn new(shape: ClusterShape, world: World) -> Self {
        Self { fleet: ClusterManager::new(shape).unwrap(), world, now: Timestamp::ZERO }
    }

    /// Replaces the manager with one that is loaded from its saved state.
    pub(crate) fn restart(&mut self) {
        self.fleet = serde_json::from_str(&serde_json::to_string(&self.fleet).unwrap()).unwrap();
    }

    /// Serves the manager until it sends no more commands. After a scheduled crash, it is restarted.
    pub(crate) fn settle(&mut self) {
        let provider = provider_of(self.world.clone());
        let mut quiet_at = self.now.after(QUIET);

        while let Some(due) = self.fleet.next_due().filter(|due| *due < quiet_at) {
            self.now = self.now.max(due);

            for request in self.fleet.poll(self.now) {
                if matches!(request.task, Task::Run(_)) {
                    quiet_at = self.now.after(QUIET);
                }

                // The fake provider answers at once, or never if the caller is to crash.
                let mut context = Context::from_waker(Waker::noop());
                let Poll::Ready(response) = pin!(perform(&provider, &request)).poll(&mut context)
                else {
                    self.restart();
                    self.world.revive();
                    break;
                };
                self.fleet.report(&request, response, self.now);
            }
        }
    }
}

async fn perform(provider: &impl Provider, request: &Request) -> Response {
    match &request.task {
        Task::Inspect(lease) => Response::Seen(
            provider.inspect(uuid(), &request.slot, request.attempt, lease.as_ref()).await,
        ),
        Task::Run(command) => {
            run(provider, request, command).await.map_or_else(Response::Failed, Response::Done)
        }
    }
}

async fn run(
    provider: &impl Provider,
    request: &Request,
    command: &NodeManagerCommand,
) -> EffectResult {
    let ctx = EffectContext {
        run: uuid(),
        slot: request.slot.clone(),
        attempt: request.attempt,
        operation: OperationId::new(1),
        step: StepId::new(1),
        key: Action::from(command.clone()).idempotency_key(request.attempt.uuid),
        fence: Fence::new(1),
        deadline: Instant::now(),
    };

    Ok(match command.clone() {
        NodeManagerCommand::CreateLease(node) => {
            let leased = provider.create_lease(&ctx, &node).await?;
            EffectOutcome::Leased { lease: leased.lease, endpoint: leased.endpoint }
        }
        NodeManagerCommand::LookupEndpoint(lease) => {
            EffectOutcome::Endpoint(provider.lookup_endpoint(&ctx, &lease).await?)
        }
        NodeManagerCommand::StartBootstrap { request, lease, endpoint, session, .. } => {
            let timeout = Duration::ZERO;
            let start = StartRequest { request: *request, lease, endpoint, session, timeout };
            let workload = provider.start_bootstrap(&ctx, &start, Arc::new(drop)).await?;
            EffectOutcome::Started { workload }
        }
        NodeManagerCommand::BootstrapConvergenceObserved { lease, workload, .. } => {
            provider.complete_bootstrap(&ctx, &lease, &workload).await?;
            EffectOutcome::Closed
        }
        NodeManagerCommand::CancelBootstrap { lease, workload, .. } => {
            provider.cancel_bootstrap(&ctx, &lease, &workload, Duration::ZERO).await?;
            EffectOutcome::Cancelled
        }
        NodeManagerCommand::DestroyLease(lease) => {
            provider.destroy_lease(&ctx, &lease).await?;
            EffectOutcome::Released
        }
    })
}
