//! A provider for a simulated cloud, whose machines are entries in a map.
//!
//! A real provider calls its backend wherever this one uses the map. It stores the same facts there,
//! as labels, so that the next driver finds the machines.

use std::{
    collections::BTreeMap,
    future::ready,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use executor::plugin::{
    BoxFuture, Capabilities, EffectContext, Leased, ProviderPlugin, ProvisionPlugin, SessionSink,
    StartRequest, Stopped,
};
use reconciler_core::{
    effect::{
        Certainty, EffectFailure, ExitStatus, FailureClass, HookSight, Inspection, LeaseRevision,
        Listing, NodeRequest, OwnedLease, Site, WorkloadState,
    },
    id::{AttemptId, LogicalNodeId, SessionId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
};

type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

#[derive(Default)]
pub(crate) struct Cloud(Mutex<BTreeMap<LeaseId, Machine>>);

struct Machine {
    run: Uuid,
    /// The session of the last start.
    session: Option<SessionId>,
    facts: OwnedLease,
}

impl Cloud {
    fn machines(&self) -> MutexGuard<'_, BTreeMap<LeaseId, Machine>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Gets and releases machines.
impl ProviderPlugin for Cloud {
    fn capabilities(&self) -> Capabilities {
        // This declares no optional features, and that fences are recorded but not enforced.
        Capabilities::new("cloud")
    }

    fn create_lease(&self, ctx: &EffectContext, node: &NodeRequest) -> Effect<'_, Leased> {
        let id = machine_id(node.attempt);
        let host = format!("{id}.cloud.invalid");
        let facts = OwnedLease {
            slot: node.slot.clone(),
            attempt: node.attempt.uuid,
            fence: ctx.fence,
            revision: Some(LeaseRevision::new(node.revision)),
            lease: LeaseFacts { id, fence: ctx.fence, handle: ProviderMetadata::default() },
            endpoint: Some(Endpoint { host: host.into(), ..Endpoint::default() }),
            workload: WorkloadState::Absent,
            site: Site::default(),
        };

        // A repeated call returns the machine that the first one made.
        let mut machines = self.machines();
        let entry = machines.entry(facts.lease.id.clone());
        let machine = entry.or_insert(Machine { run: node.run, session: None, facts });
        Box::pin(ready(Ok(Leased { lease: machine.facts.lease.clone(), endpoint: None })))
    }

    fn lookup_endpoint(
        &self,
        _: &EffectContext,
        lease: &LeaseFacts,
    ) -> Effect<'_, Option<Endpoint>> {
        let endpoint = self.machines().get(&lease.id).map(|machine| machine.facts.endpoint.clone());
        Box::pin(ready(endpoint.ok_or_else(|| not_found(lease))))
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        let machines = self.machines();
        let owned = machines.values().filter(|machine| machine.run == run);
        Box::pin(ready(Listing::Complete(owned.map(|machine| machine.facts.clone()).collect())))
    }

    fn inspect(
        &self,
        _run: Uuid,
        _: &LogicalNodeId,
        attempt: AttemptId,
        _: Option<&LeaseFacts>,
    ) -> BoxFuture<'_, Inspection> {
        let machines = self.machines();
        let Some(machine) = machines.get(&machine_id(attempt)) else {
            // The map proves the absence. A backend that does not answer gives `Unknown`.
            return Box::pin(ready(Inspection::Absent));
        };

        let OwnedLease { lease, endpoint, workload, .. } = machine.facts.clone();
        let hook = HookSight::default();
        Box::pin(ready(Inspection::Present { lease, endpoint, workload, hook }))
    }

    fn destroy_lease(&self, _: &EffectContext, lease: &LeaseFacts) -> Effect<'_, ()> {
        // A machine that is already gone is a success too.
        self.machines().remove(&lease.id);
        Box::pin(ready(Ok(())))
    }
}

/// Runs workloads on those machines.
impl ProvisionPlugin for Cloud {
    fn start_workload(
        &self,
        _: &EffectContext,
        start: &StartRequest,
        _: SessionSink,
    ) -> Effect<'_, ProviderMetadata> {
        let mut machines = self.machines();
        let Some(machine) = machines.get_mut(&start.lease.id) else {
            return Box::pin(ready(Err(not_found(&start.lease))));
        };

        // The handle tells the workloads of one machine apart, as a process id would.
        let handle = ProviderMetadata::new([("session".into(), start.session.to_string())].into());

        // A repeated call must not start the workload again.
        if machine.session != Some(start.session) {
            machine.session = Some(start.session);
            machine.facts.workload = simulate(&start.request.spec.boot.command, handle.clone());
        }
        Box::pin(ready(Ok(handle)))
    }

    fn stop_workload(
        &self,
        _: &EffectContext,
        lease: &LeaseFacts,
        handle: &ProviderMetadata,
        _grace: Duration,
    ) -> Effect<'_, Stopped> {
        // A late call must not stop the workload of a newer session.
        if let Some(machine) = self.machines().get_mut(&lease.id)
            && let WorkloadState::Running { workload } = &machine.facts.workload
            && workload == handle
        {
            machine.facts.workload = WorkloadState::Absent;
        }
        Box::pin(ready(Ok(Stopped::Gracefully)))
    }
}

/// A machine is named after its attempt, so it is found even if the response to its creation is lost.
fn machine_id(attempt: AttemptId) -> LeaseId {
    LeaseId::new(&attempt.uuid.to_string())
}

/// In this cloud, `false` exits with status 1, and every other command runs until it is stopped.
fn simulate(command: &[String], workload: ProviderMetadata) -> WorkloadState {
    if command == ["false"] {
        return WorkloadState::Exited { status: ExitStatus::Code(1), tail: Redacted::default() };
    }
    WorkloadState::Running { workload }
}

/// The failure is definite, because the call has certainly changed nothing.
fn not_found(lease: &LeaseFacts) -> EffectFailure {
    let message = Redacted::new(&format!("machine {} does not exist", lease.id));
    EffectFailure { certainty: Certainty::Definite, class: FailureClass::NotFound, message }
}
