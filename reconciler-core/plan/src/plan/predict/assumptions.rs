//! The outcomes that a dry run assumes: every effect succeeds.

use crate::{
    effect::{ActionKind, CommandKind, EffectOutcome},
    id::Fence,
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
};

/// Placeholder provider responses. All nodes share them, because no rule reads their content.
pub(crate) struct Predicted {
    lease: LeaseFacts,
    endpoint: Endpoint,
    workload: ProviderMetadata,
}

impl Predicted {
    pub(crate) fn new(fence: Fence) -> Self {
        let handle = ProviderMetadata::default();
        let lease = LeaseFacts { id: LeaseId::new("predicted"), fence, handle: handle.clone() };
        Self { lease, endpoint: Endpoint::default(), workload: handle }
    }

    /// The outcome of a successful step.
    pub(crate) fn outcome(&self, kind: ActionKind) -> EffectOutcome {
        let command = match kind {
            ActionKind::Hook(point) => return EffectOutcome::Hooked(point),
            ActionKind::Command(command) => command,
        };
        match command {
            CommandKind::CreateLease => {
                EffectOutcome::Leased { lease: self.lease.clone(), endpoint: None }
            }
            CommandKind::LookupEndpoint => EffectOutcome::Endpoint(Some(self.endpoint.clone())),
            CommandKind::StartBootstrap => {
                EffectOutcome::Started { workload: self.workload.clone() }
            }
            CommandKind::BootstrapConvergenceObserved => EffectOutcome::Closed,
            CommandKind::CancelBootstrap => EffectOutcome::Cancelled,
            CommandKind::DestroyLease => EffectOutcome::Released,
        }
    }
}
