//! Restarts on a rented machine, and machines that their provider reports as lost.

use reconciler_core::{
    desired::ClusterShape,
    effect::{CommandKind, ExitStatus, HookSight, Inspection, WorkloadState},
    id::SessionId,
    observed::{Endpoint, LeaseFacts, NodeRecord, NodeStage, ProviderMetadata, Remains, StageName},
    reconcile::reconcile,
    redact::Redacted,
};

use crate::support::builders::{
    at, command, in_stage, inspected, lease, member, of, shape, stage, state,
};

fn lease_with(entry: &str, value: &str) -> LeaseFacts {
    let handle = ProviderMetadata::new([(entry.to_owned(), value.to_owned())].into());
    LeaseFacts { handle, ..lease("l-1") }
}

fn exited(lease: LeaseFacts) -> Inspection {
    let workload = WorkloadState::Exited { status: ExitStatus::Code(1), tail: Redacted::default() };
    Inspection::Present { lease, endpoint: None, workload, hook: HookSight::default() }
}

/// A ready node whose lease allows two restarts in a row.
fn rented(shape: &ClusterShape, failures: u32, starts: u64) -> NodeRecord {
    let lease = lease_with(ProviderMetadata::RESTARTS_IN_PLACE, "2");
    let (endpoint, member, stable_at) = (Endpoint::default(), member(), at(900_000));
    let stage = NodeStage::HandedOff { lease, endpoint, member, stable_at };
    let mut record = in_stage(shape, "web-0", stage);
    (record.backoff.failures, record.next_session) = (failures, SessionId::new(starts + 1));
    record
}

#[test]
fn workload_restarts_on_its_lease_until_a_limit_is_reached() {
    let shape = shape(&[("web", 1)]);
    for (case, failures, starts, restarts) in [
        ("first crash", 0, 1, true),
        ("second crash", 1, 2, true),
        ("third crash", 2, 3, false),
        ("stable since its restarts", 0, 9, true),
        ("failures of other leases", 3, 1, true),
        ("last attempt", 4, 1, false),
    ] {
        let mut state = state([rented(&shape, failures, starts)]);
        let _folded = inspected(&mut state, "web-0", exited(lease("l-1")), at(1));
        let record = of(&state, "web-0");
        assert_eq!(record.backoff.failures, failures + 1, "{case}");
        assert_eq!(record.stage.name() != StageName::Failed, restarts, "{case}");
        if restarts {
            assert_eq!(command(&reconcile(&state, &shape, at(2))), None, "{case}: no backoff");
            let next = command(&reconcile(&state, &shape, at(60_000)));
            assert_eq!(next, Some(CommandKind::StartBootstrap), "{case}");
        }
    }
}

#[test]
fn lost_machine_fails_its_attempt_and_is_kept_for_cleanup() {
    let shape = shape(&[("web", 1)]);
    for record in [in_stage(&shape, "web-0", stage(StageName::LeaseCreated)), rented(&shape, 0, 1)]
    {
        let mut state = state([record]);
        let seen = exited(lease_with(ProviderMetadata::LOST, "it was outbid"));
        let _folded = inspected(&mut state, "web-0", seen, at(1));
        let record = of(&state, "web-0");
        let NodeStage::Failed { failure, remains: Remains::Lease { .. } } = &record.stage else {
            panic!("{:?}", record.stage);
        };
        assert_eq!(failure.message.as_str(), "it was outbid");
    }
}
