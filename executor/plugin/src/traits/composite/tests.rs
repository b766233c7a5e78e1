//! Tests how the inspections of the two plugins are joined.

use std::{future::ready, sync::Arc, time::Duration};

use reconciler_model::{
    effect::{EffectFailure, HookSight, Inspection, Listing, NodeRequest, WorkloadState},
    id::{AttemptId, AttemptOrdinal, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
};

use crate::traits::{
    BoxFuture, Capabilities, CompositeProvider, EffectContext, Leased, Provider as _,
    ProviderPlugin, ProvisionPlugin, SessionSink, StartRequest, Stopped, WorkloadInspection,
    WorkloadQuery,
};

type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;
type Report = Result<Option<WorkloadInspection>, Redacted>;

/// Both plugins, with fixed inspections.
struct Fake(Inspection, Report);

impl ProviderPlugin for Fake {
    fn capabilities(&self) -> Capabilities {
        Capabilities::new("fake")
    }

    fn create_lease<'a>(&'a self, _: &'a EffectContext, _: &'a NodeRequest) -> Effect<'a, Leased> {
        unreachable!()
    }

    fn lookup_endpoint<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a LeaseFacts,
    ) -> Effect<'a, Option<Endpoint>> {
        unreachable!()
    }

    fn list_owned(&self, _: Uuid) -> BoxFuture<'_, Listing> {
        unreachable!()
    }

    fn inspect<'a>(
        &'a self,
        _: Uuid,
        _: &'a LogicalNodeId,
        _: AttemptId,
        _: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(ready(self.0.clone()))
    }

    fn destroy_lease<'a>(&'a self, _: &'a EffectContext, _: &'a LeaseFacts) -> Effect<'a, ()> {
        unreachable!()
    }
}

impl ProvisionPlugin for Fake {
    fn start_workload<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a StartRequest,
        _: SessionSink,
    ) -> Effect<'a, ProviderMetadata> {
        unreachable!()
    }

    fn stop_workload<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a LeaseFacts,
        _: &'a ProviderMetadata,
        _: Duration,
    ) -> Effect<'a, Stopped> {
        unreachable!()
    }

    fn inspect_workload<'a>(&'a self, _: WorkloadQuery<'a>) -> BoxFuture<'a, Report> {
        Box::pin(ready(self.1.clone()))
    }
}

fn present(workload: WorkloadState) -> Inspection {
    let (fence, handle) = (Fence::default(), ProviderMetadata::default());
    let lease = LeaseFacts { id: LeaseId::new("vm-1"), fence, handle };
    Inspection::Present { lease, endpoint: None, workload, hook: HookSight::default() }
}

#[tokio::test]
async fn the_provision_plugin_reports_the_workload_but_cannot_decide_absence() {
    let (uuid, slot) = (Uuid::from_bytes([1; 16]), "web-0".parse().unwrap());
    let attempt = AttemptId { ordinal: AttemptOrdinal::new(1), uuid };
    let (machine, why) = (present(WorkloadState::Unknown), Redacted::new("no route to host"));
    let idle = Ok(Some(WorkloadInspection::new(WorkloadState::Absent)));
    let rows = [
        (machine.clone(), Ok(None), machine.clone()),
        (machine.clone(), idle, present(WorkloadState::Absent)),
        (machine, Err(why.clone()), Inspection::Unknown { why: why.clone() }),
        (Inspection::Absent, Err(why), Inspection::Absent),
    ];
    for (machine, workload, expected) in rows {
        let fake = Arc::new(Fake(machine, workload));
        let provider = CompositeProvider::new(Arc::clone(&fake), fake);
        assert_eq!(provider.inspect(uuid, &slot, attempt, None).await, expected);
    }
}
