//! Ownership rows track an attempt's resources from before its first effect until their absence is
//! observed. These tests cover how a row is created, which effects it allows, and when it is
//! removed.

use reconciler_core::{
    effect::{CommandKind, Intent, NodeManagerCommand},
    hold::{Hold, HoldCode},
    id::{AttemptId, AttemptOrdinal, Fence, IdempotencyKey, OperationId, StepId, Uuid},
    observed::{DeleteReason, Deletion, Endpoint, NodeRecord, NodeStage, StageName, SurgeAttempt},
    ownership::{
        Admission, Capacity, ControllerId, Demand, Finalizer, FinalizerState, Finalizers, Ledger,
        Ownership, OwnershipError, ResourceStatus, holds, is_unremarkable, standing,
    },
    redact::Redacted,
    time::Millis,
};

use crate::support::builders::{
    RUN, ambiguity, at, group, in_stage, lease, pending, provider, shape, slot, stage, with,
};

fn node(name: StageName) -> NodeRecord {
    in_stage(&shape(&[("web", 1)]), "web-0", stage(name))
}

/// Like `node`, but being deleted since `at(7)`.
fn going(name: StageName) -> NodeRecord {
    let deletion = Some(Deletion { reason: DeleteReason::Undesired, since: at(7) });
    with(node(name), |record| record.deletion = deletion)
}

fn held(code: HoldCode, record: NodeRecord) -> NodeRecord {
    let hold = Hold { code, text: Redacted::new("a reason"), since: at(1) };
    with(record, |record| record.hold = Some(Box::new(hold)))
}

fn owner() -> ControllerId {
    ControllerId::of_process(1, "here")
}

fn other() -> ControllerId {
    ControllerId::of_process(2, "there")
}

fn intent(command: NodeManagerCommand, fence: u64) -> Intent {
    let record = node(StageName::New);
    Intent {
        operation: OperationId::new(4),
        step: StepId::new(1),
        fence: Fence::new(fence),
        slot: record.slot,
        attempt: record.attempt,
        provider: provider(),
        action: command.into(),
        key: IdempotencyKey::of(b"a request"),
        timeout: Millis::from_secs(1),
        admission: None,
    }
}

fn creates() -> Intent {
    intent(NodeManagerCommand::CreateLease(node(StageName::New).request(RUN)), 3)
}

fn looks_up(fence: u64) -> Intent {
    intent(NodeManagerCommand::LookupEndpoint(lease("l-1")), fence)
}

fn destroys() -> Intent {
    intent(NodeManagerCommand::DestroyLease(lease("l-1")), 3)
}

fn row() -> Ownership {
    Ownership::begun(&creates(), &owner()).expect("a row")
}

fn evidence(nodes: u64) -> Option<Box<Admission>> {
    let capacity = Capacity { nodes: Some(nodes), ..Capacity::default() };
    let mut ledger = Ledger::new([(provider(), capacity)]);
    let demand = Demand { nodes: 1, ..Demand::default() };
    let given = ledger.admit(&provider(), &group("web"), demand, at(0)).expect("it fits");
    given.map(Box::new)
}

/// It is bound to the operation, controller, fence and admission.
#[test]
fn row_is_created_only_by_a_create_lease_intent() {
    let admitted = Intent { admission: evidence(2), ..creates() };
    let row = Ownership::begun(&admitted, &owner()).expect("a row");
    let (identity, tenure) = (&row.identity, &row.tenure);
    assert_eq!((&identity.slot, &identity.provider), (&slot("web-0"), &provider()));
    assert_eq!(identity.attempt, node(StageName::New).attempt);
    assert_eq!(row.demand, Demand { nodes: 1, ..Demand::default() });
    assert_eq!((tenure.operation, &tenure.controller), (OperationId::new(4), &owner()));
    assert_eq!((tenure.fence, tenure.begun), (Fence::new(3), Fence::new(3)));
    assert_eq!((tenure.handoffs, tenure.deleting_at), (0, None));
    assert_eq!((tenure.finalizers, &tenure.admission), (Finalizers::default(), &evidence(2)));
    for other in [looks_up(3), destroys()] {
        assert_eq!(Ownership::begun(&other, &owner()), None, "{:?}", other.action.kind());
    }
}

#[test]
fn proof_covers_the_whole_identity_and_survives_handoffs() {
    let (row, begun) = (row(), Fence::new(3));
    let changed = |change: fn(&mut Ownership)| {
        let mut other = row.clone();
        change(&mut other);
        other.proof()
    };
    let proofs = [
        row.proof(),
        changed(|row| row.identity.slot = slot("web-1")),
        changed(|row| row.identity.attempt.uuid = Uuid::from_bytes([9; 16])),
        changed(|row| row.identity.attempt.ordinal = AttemptOrdinal::new(9)),
        changed(|row| row.identity.provider = "other".parse().expect("a name")),
        changed(|row| row.tenure.begun = Fence::new(4)),
    ];
    let distinct: std::collections::BTreeSet<_> = proofs.iter().collect();
    assert_eq!(distinct.len(), proofs.len(), "{proofs:?}");
    assert_eq!(row.proof(), row.identity.proof(begun));
    assert_eq!(row.clone().handed_to(&other(), Fence::new(8)).proof(), row.proof());
}

#[test]
fn effect_with_a_wrong_identity_or_older_fence_is_refused() {
    let attempt = AttemptId { uuid: Uuid::from_bytes([9; 16]), ..creates().attempt };
    let identity = |part| OwnershipError::Identity { slot: slot("web-0"), part };
    let (found, present) = (Fence::new(2), Fence::new(3));
    let rows = [
        (
            Intent { slot: slot("web-1"), ..looks_up(3) },
            OwnershipError::Identity { slot: slot("web-1"), part: "slot" },
            "the step does not match the ownership record of web-1: its slot differs",
        ),
        (
            Intent { attempt, ..looks_up(3) },
            identity("attempt"),
            "the step does not match the ownership record of web-0: its attempt differs",
        ),
        (
            Intent { provider: "other".parse().expect("a name"), ..looks_up(3) },
            identity("provider"),
            "the step does not match the ownership record of web-0: its provider differs",
        ),
        (
            looks_up(2),
            OwnershipError::Fence { slot: slot("web-0"), found, present },
            "cannot change web-0 in term 2: it is owned in the later term 3",
        ),
    ];
    for (intent, error, message) in rows {
        assert_eq!(row().intended(&intent, &owner()), Err(error.clone()), "{message}");
        assert_eq!(error.to_string(), message);
    }
}

/// The original fence is kept, and so is an admission that is not renewed.
#[test]
fn acting_controller_becomes_the_owner() {
    let mut row = row();
    for (fence, given, kept) in [(3, 2, 2), (3, 0, 2), (5, 7, 7)] {
        let mut intent = Intent { operation: OperationId::new(6), ..looks_up(fence) };
        intent.admission = (given > 0).then(|| evidence(given)).flatten();
        row = row.intended(&intent, &other()).expect("the intent is allowed");
        let tenure = &row.tenure;
        assert_eq!((tenure.operation, &tenure.controller), (OperationId::new(6), &other()));
        assert_eq!((tenure.fence, tenure.begun), (Fence::new(fence), Fence::new(3)));
        assert_eq!(tenure.admission, evidence(kept), "under fence {fence}");
    }
}

/// Other effects are allowed in every state of a deletion.
#[test]
fn lease_is_destroyed_only_after_its_dependents_are_gone() {
    use FinalizerState::{Active, Quarantined, Released, Releasing};
    let table = [
        (Active, Active, Some("active")),
        (Releasing, Releasing, Some("releasing")),
        (Released, Releasing, None),
        (Released, Released, Some("released")),
        (Quarantined, Quarantined, Some("quarantined")),
    ];
    for (dependents, absence, current) in table {
        let mut row = row();
        row.tenure.finalizers = Finalizers::of_parts(dependents, absence).expect("a legal pair");
        row.clone().intended(&looks_up(3), &owner()).expect("a lookup is allowed");
        let message = row.intended(&destroys(), &owner()).map_err(|error| error.to_string()).err();
        let refused = |state: &str| {
            format!(
                "cannot destroy the lease of web-0 yet: finalizer `dependent.resources` is {state}"
            )
        };
        assert_eq!(message, current.map(refused), "{dependents:?} {absence:?}");
    }
    let words = Finalizer::ALL.map(Finalizer::as_str);
    assert_eq!(words, ["dependent.resources", "runtime.absence"]);
    for state in FinalizerState::ALL {
        let written = serde_json::to_string(&state).expect("a valid name");
        assert_eq!(written, format!("\"{}\"", state.as_str()));
    }
}

#[test]
fn row_is_removed_only_after_absence_is_observed() {
    let later = Deletion { reason: DeleteReason::Undesired, since: at(9) };
    let idle = with(going(StageName::EndpointKnown), |record| record.deletion = Some(later));
    let mut row = row();
    let dated = |row: &Ownership| row.tenure.deleting_at;
    for (record, date) in [
        (node(StageName::Dormant), None),
        (going(StageName::Dormant), Some(at(7))),
        (idle, Some(at(7))),
    ] {
        row = row.recorded(Some(&record)).expect("its record").expect("the row is kept");
        assert_eq!(dated(&row), date);
    }
    assert_eq!(row.clone().recorded(Some(&going(StageName::Destroyed))), Ok(None));
    let attempt = row.identity.attempt;
    let forgotten = OwnershipError::StillOwned { slot: slot("web-0"), attempt };
    let foreign = with(node(StageName::Dormant), |record| {
        record.attempt.uuid = Uuid::from_bytes([9; 16]);
    });
    for record in [None, Some(&foreign)] {
        assert_eq!(row.clone().recorded(record), Err(forgotten.clone()));
    }
    let message = "cannot forget attempt 1 of web-0: its lease is not confirmed gone";
    assert_eq!(forgotten.to_string(), message);
    // A surge attempt still belongs to its slot.
    let second = Some(Box::new(SurgeAttempt::new(going(StageName::EndpointKnown))));
    let beside = with(foreign, |record| record.second = second);
    let stays = row.recorded(Some(&beside)).expect("its record").expect("the row is kept");
    assert!(stays.tenure.finalizers.allow_destroy());
}

#[test]
fn handoff_changes_the_controller_and_is_counted() {
    let handed = row().handed_to(&other(), Fence::new(5)).handed_to(&owner(), Fence::new(6));
    let tenure = &handed.tenure;
    assert_eq!((&tenure.controller, tenure.fence), (&owner(), Fence::new(6)));
    assert_eq!((tenure.begun, tenure.handoffs), (Fence::new(3), 2));
}

#[test]
fn row_is_derived_from_a_record_of_an_older_journal() {
    let found = |record: &NodeRecord| Ownership::found(record, &owner(), Fence::new(5));
    let up = found(&node(StageName::Dormant)).expect("it has a lease");
    let expected = Ownership { tenure: up.tenure.clone(), ..row() };
    assert_eq!(up, expected);
    let (tenure, none) = (&up.tenure, OperationId::default());
    assert_eq!((tenure.operation, &tenure.controller), (none, &owner()));
    assert_eq!((tenure.fence, tenure.begun), (Fence::new(5), Fence::new(5)));
    assert_eq!((tenure.finalizers, tenure.deleting_at), (Finalizers::default(), None));
    let goes = found(&going(StageName::EndpointKnown)).expect("it has a lease");
    assert_eq!(goes.tenure.deleting_at, Some(at(7)));
    assert!(goes.tenure.finalizers.allow_destroy());
    for name in [StageName::New, StageName::Destroyed] {
        assert_eq!(found(&node(name)), None, "{name:?}");
    }
}

#[test]
fn resource_status_follows_the_stage() {
    use StageName as S;
    let since = at(7);
    let (ending, idle) = (ResourceStatus::Ending { since }, ResourceStatus::Idle { since });
    let lost = NodeStage::EndpointKnown { lease: lease("l-1"), endpoint: Endpoint::default() };
    for name in S::ALL {
        let (up, down) = match name {
            S::New | S::Destroyed => (ResourceStatus::Absent, ResourceStatus::Absent),
            S::LeaseRequested | S::LeaseCreated | S::EndpointKnown => {
                (ResourceStatus::Active, idle)
            }
            S::BootstrapRunning | S::SwactorJoined | S::HandedOff | S::Dormant | S::Failed => {
                (ResourceStatus::Active, ending)
            }
        };
        for (record, current) in [(node(name), up), (going(name), down)] {
            assert_eq!(standing(&record), current, "{name:?}");
            assert_eq!(holds(&record), current != ResourceStatus::Absent, "{name:?}");
        }
    }
    let (create, start) = (CommandKind::CreateLease, CommandKind::StartBootstrap);
    let asked = with(node(S::New), |r| r.pending = Some(pending(create, 1, at(9))));
    let doubted = with(going(S::New), |r| r.ambiguity = Some(Box::new(ambiguity(create, at(9)))));
    let starting = with(going(S::New), |r| {
        (r.stage, r.ambiguity) = (lost, Some(ambiguity(start, at(9)).into()));
    });
    for (record, current) in [(asked, ResourceStatus::Active), (doubted, idle), (starting, ending)]
    {
        assert_eq!(standing(&record), current, "{:?}", record.stage);
    }
}

#[test]
fn exactly_two_holds_make_ownership_uncertain() {
    for code in HoldCode::ALL {
        let doubtful = matches!(code, HoldCode::NewerFence | HoldCode::DuplicateIdentity);
        for record in [node(StageName::Dormant), going(StageName::Destroyed)] {
            let seen = standing(&held(code, record));
            assert_eq!(seen == ResourceStatus::Doubtful, doubtful, "{}", code.as_str());
        }
    }
}

#[test]
fn only_a_live_unheld_record_without_surge_is_unremarkable() {
    let beside = Some(Box::new(SurgeAttempt::new(node(StageName::New))));
    let rows = [
        (node(StageName::Dormant), true),
        (node(StageName::LeaseRequested), true),
        (node(StageName::New), false),
        (going(StageName::Dormant), false),
        (held(HoldCode::CrashLoop, node(StageName::Dormant)), false),
        (with(node(StageName::Dormant), |record| record.second = beside), false),
    ];
    for (record, unremarkable) in rows {
        assert_eq!(is_unremarkable(&record), unremarkable, "{record:?}");
    }
}
