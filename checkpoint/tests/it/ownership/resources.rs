//! Ownership rows are written before the first effect, released in order, and removed only after
//! absence is observed.

use checkpoint::{
    model::{record::RecordWrite, step::StepWrite, unreadable::RowKind},
    sqlite::{
        Journal,
        maintenance::{finding::Integrity, verify},
        reader::Reader,
    },
    store::{Commit, Shortfall, Store, StoreError},
};
use reconciler_core::{
    checkpoint::{RecoveryLane, StepMark},
    effect::{CommandKind, Intent, NodeManagerCommand, idempotency_key},
    id::{AttemptId, AttemptOrdinal, Fence, OperationId, StepId, Uuid},
    observed::{
        DeleteReason, Deletion, Endpoint, LeaseFacts, LeaseId, MemberFacts, NodeRecord, NodeStage,
        ProviderMetadata,
    },
    ownership::{
        Admission, Capacity, Demand, Finalizer, FinalizerState, Ledger, OwnershipError, Resource,
    },
    time::Timestamp,
};

use crate::support::builders::{first_commit, home, intent, open, opened, persist, record, slot};

fn lease() -> LeaseFacts {
    LeaseFacts { id: LeaseId::new("l"), fence: Fence::new(1), handle: ProviderMetadata::default() }
}

fn serving() -> NodeRecord {
    let member = MemberFacts {
        session: reconciler_core::id::SessionId::new(1),
        workload: ProviderMetadata::default(),
        joined_at: Timestamp::from_millis(1),
        ready_at: Timestamp::from_millis(1),
    };
    let (lease, endpoint) = (lease(), Endpoint::default());
    let mut record = record(0, 1);
    record.stage = NodeStage::Dormant { lease, endpoint, member, completed: None };
    record
}

fn deleting(stage: NodeStage) -> NodeRecord {
    let since = Timestamp::from_millis(7);
    let deletion = Some(Deletion { reason: DeleteReason::Undesired, since });
    let mut record = record(0, 1);
    (record.stage, record.deletion) = (stage, deletion);
    record
}

fn idle() -> NodeRecord {
    deleting(NodeStage::EndpointKnown { lease: lease(), endpoint: Endpoint::default() })
}

fn gone() -> NodeRecord {
    deleting(NodeStage::Destroyed { at: Timestamp::from_millis(9), failure: None })
}

fn put(record: NodeRecord) -> Commit {
    Commit { records: vec![RecordWrite::Put(record.into())], ..Commit::default() }
}

fn destroys(step: u64, fence: Fence) -> Intent {
    let create = intent(step, 1, 0, fence);
    let key = idempotency_key(create.attempt.uuid, CommandKind::DestroyLease, "");
    Intent { action: NodeManagerCommand::DestroyLease(lease()).into(), key, ..create }
}

fn creates(step: u64, index: u32, fence: Fence) -> Commit {
    Commit { intents: vec![intent(step, 1, index, fence)], ..Commit::default() }
}

fn begun(dir: &std::path::Path) -> (Journal, Fence) {
    let (mut journal, recovered) = open(dir);
    persist(&mut journal, first_commit()).unwrap();
    persist(&mut journal, creates(1, 0, recovered.fence)).unwrap();
    (journal, recovered.fence)
}

fn states(dir: &std::path::Path) -> Vec<[FinalizerState; 2]> {
    let rows = Reader::open(dir).unwrap().ownership().unwrap().rows;
    rows.iter().map(|row| Finalizer::ALL.map(|one| row.tenure.finalizers.of(one))).collect()
}

#[test]
fn attempt_is_owned_before_its_lease_is_requested() {
    let home = home();
    let dir = home.path().join("run");
    let (_journal, fence) = begun(&dir);
    let rows = Reader::open(&dir).unwrap().ownership().unwrap().rows;
    let [row] = rows.as_slice() else { panic!("{rows:?}") };
    assert_eq!((row.tenure.operation.get(), row.tenure.fence, row.tenure.handoffs), (1, fence, 0));
    assert_eq!(row.tenure.controller.as_str(), "4711@here");
    assert_eq!((&row.identity.slot, row.identity.provider.as_str()), (&slot(0), "process"));
    assert_eq!(row.proof(), row.identity.proof(fence));
    assert_ne!(row.proof(), row.identity.proof(fence.next()));
}

#[test]
fn row_that_a_forgotten_host_has_left_does_not_block_its_successor() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, fence) = begun(&dir);
    let mut next = serving();
    next.attempt = AttemptId { ordinal: AttemptOrdinal::new(2), uuid: Uuid::from_bytes([2; 16]) };
    let key = idempotency_key(next.attempt.uuid, CommandKind::CreateLease, "");
    let create = Intent { attempt: next.attempt, key, ..intent(2, 1, 0, fence) };
    persist(&mut journal, Commit { intents: vec![create], ..put(next.clone()) }).unwrap();
    assert_eq!(states(&dir).len(), 2);
    next.deletion = idle().deletion;
    persist(&mut journal, put(next)).unwrap();
    assert_eq!(states(&dir), [[FinalizerState::Releasing; 2]]);
}

#[test]
fn finalizers_are_released_in_order() {
    use FinalizerState::{Active, Released, Releasing};
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, fence) = begun(&dir);
    persist(&mut journal, put(serving())).unwrap();
    assert_eq!(states(&dir), [[Active, Active]]);
    // The lease cannot be destroyed while a workload runs.
    persist(&mut journal, put(deleting(serving().stage))).unwrap();
    assert_eq!(states(&dir), [[Releasing, Releasing]]);
    let early = Commit { intents: vec![destroys(2, fence)], ..Commit::default() };
    let refused = persist(&mut journal, early.clone()).unwrap_err();
    let StoreError::Ownership(error) = refused else { panic!("{refused:?}") };
    let OwnershipError::NotFinal { finalizer, state, .. } = *error else { panic!("{error:?}") };
    assert_eq!((finalizer, state), (Finalizer::DependentResources, Releasing));
    // Nor can the record be removed.
    let forget = Commit { records: vec![RecordWrite::Remove(slot(0))], ..Commit::default() };
    let refused = persist(&mut journal, forget.clone()).unwrap_err();
    let StoreError::Ownership(error) = refused else { panic!("{refused:?}") };
    assert!(matches!(*error, OwnershipError::StillOwned { .. }));
    assert_eq!(states(&dir), [[Releasing, Releasing]]);
    persist(&mut journal, Commit { intents: vec![destroys(2, fence)], ..put(idle()) }).unwrap();
    assert_eq!(states(&dir), [[Released, Releasing]]);
    // The row stays until absence is observed, even if the provider reported success.
    persist(&mut journal, put(idle())).unwrap();
    persist(&mut journal, forget.clone()).unwrap_err();
    persist(&mut journal, put(gone())).unwrap();
    assert_eq!(states(&dir), Vec::<[FinalizerState; 2]>::new());
    persist(&mut journal, forget).unwrap();
}

#[test]
fn intent_with_a_wrong_identity_or_older_fence_is_refused() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, fence) = begun(&dir);
    persist(&mut journal, put(idle())).unwrap();
    let other = Intent { provider: "other".parse().unwrap(), ..destroys(2, fence) };
    let refused = persist(&mut journal, Commit { intents: vec![other], ..Commit::default() });
    let StoreError::Ownership(error) = refused.unwrap_err() else { panic!() };
    assert!(error.to_string().contains("provider"), "{error}");
    let row = Reader::open(&dir).unwrap().ownership().unwrap().rows.remove(0);
    let owner = row.tenure.controller.clone();
    let refused = |intent: &Intent| row.clone().intended(intent, &owner).unwrap_err().to_string();
    let elsewhere = intent(3, 1, 1, fence);
    assert!(refused(&Intent { slot: slot(1), ..destroys(2, fence) }).contains("slot"));
    assert!(
        refused(&Intent { attempt: elsewhere.attempt, ..destroys(2, fence) }).contains("attempt")
    );
    assert!(refused(&destroys(2, Fence::new(0))).contains("later term"));
    row.intended(&destroys(2, fence), &owner).unwrap();
}

fn admitted(mut intent: Intent, nodes: u64, until: u64) -> Intent {
    let provider = intent.provider.clone();
    let capacity = Capacity { nodes: Some(nodes), ..Capacity::default() };
    let mut ledger = Ledger::new([(provider.clone(), capacity)]);
    let demand = Demand { nodes: 1, ..Demand::default() };
    let given = ledger.admit(&provider, &slot(0).group, demand, Timestamp::ZERO).unwrap().unwrap();
    intent.admission = Some(Box::new(Admission { until: Timestamp::from_millis(until), ..given }));
    intent
}

/// Usage is computed from the stored rows, and an expired admission is refused.
#[test]
fn reservation_beyond_capacity_is_refused() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, fence) = begun(&dir);
    let commit = |intent| Commit {
        at: Timestamp::from_millis(100),
        intents: vec![intent],
        ..Commit::default()
    };
    let refused =
        persist(&mut journal, commit(admitted(intent(2, 1, 1, fence), 1, 100))).unwrap_err();
    let StoreError::NoCapacity(short) = refused else { panic!("{refused:?}") };
    let Shortfall { resource, asked, used, capacity, .. } = *short;
    assert_eq!((resource, asked, used, capacity), (Resource::Nodes, 1, 1, 1));
    let refused =
        persist(&mut journal, commit(admitted(intent(2, 1, 1, fence), 2, 99))).unwrap_err();
    assert!(matches!(refused, StoreError::AdmissionOver(_)), "{refused:?}");
    persist(&mut journal, commit(admitted(intent(2, 1, 1, fence), 2, 100))).unwrap();
    // A repeated intent for the same attempt reserves nothing more.
    persist(&mut journal, commit(admitted(intent(3, 1, 1, fence), 2, 100))).unwrap();
    assert_eq!(Reader::open(&dir).unwrap().ownership().unwrap().rows.len(), 2);
}

#[test]
fn rows_are_derived_from_the_records_of_an_older_journal() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    persist(&mut journal, put(serving())).unwrap();
    persist(&mut journal, Commit { operations: vec![opened(2)], ..Commit::default() }).unwrap();
    assert_eq!(states(&dir).len(), 0);
    drop(journal);
    let (mut journal, _) = open(&dir);
    assert_eq!(states(&dir), [[FinalizerState::Active; 2]]);
    let forget = Commit { records: vec![RecordWrite::Remove(slot(0))], ..Commit::default() };
    let ticket = journal.submit(forget);
    let answer = journal.wait().unwrap();
    assert_eq!(answer.ticket, ticket);
    assert!(matches!(answer.result.unwrap_err(), StoreError::Ownership(_)));
}

#[test]
fn unreadable_row_is_reported_and_rebuilt_from_its_record() {
    let home = home();
    let dir = home.path().join("run");
    for corrupt in [
        "UPDATE ownership SET sum = sum + 1 WHERE slot = 'web-0'",
        "UPDATE ownership SET dependents = 'lost' WHERE slot = 'web-0'",
        "UPDATE ownership SET slot = 'no slot' WHERE slot = 'web-0'",
        "UPDATE ownership SET attempt = x'00' WHERE slot = 'web-0'",
    ] {
        if dir.exists() {
            std::fs::remove_dir_all(&dir).unwrap();
        }
        let (mut journal, fence) = begun(&dir);
        persist(&mut journal, put(serving())).unwrap();
        persist(&mut journal, creates(2, 1, fence)).unwrap();
        drop(journal);
        let db = rusqlite::Connection::open(dir.join("journal.db")).unwrap();
        assert_eq!(db.execute(corrupt, []).unwrap(), 1, "{corrupt}");
        drop(db);
        let owned = Reader::open(&dir).unwrap().ownership().unwrap();
        let [row] = owned.rows.as_slice() else { panic!("{corrupt}: {owned:?}") };
        assert_eq!(row.identity.slot, slot(1), "{corrupt}");
        let [bad] = owned.unreadable.as_slice() else { panic!("{corrupt}: {owned:?}") };
        let named = if corrupt.contains("no slot") { "no slot" } else { "web-0" };
        assert_eq!((bad.kind, bad.key.as_str()), (RowKind::Ownership, named), "{corrupt}");
        assert_eq!(verify::journal(&dir).unwrap().integrity, Integrity::Degraded, "{corrupt}");
        let (mut journal, recovered) = open(&dir);
        assert_eq!(recovered.unreadable.as_slice(), std::slice::from_ref(bad), "{corrupt}");
        let owned = Reader::open(&dir).unwrap().ownership().unwrap();
        assert!(owned.unreadable.is_empty(), "{corrupt}: {owned:?}");
        assert_eq!(owned.rows[0].identity.slot, slot(0), "{corrupt}");
        assert_eq!(owned.rows[0].tenure.fence, journal.fence(), "{corrupt}");
        // The record still cannot be removed before absence is observed.
        let forget = Commit { records: vec![RecordWrite::Remove(slot(0))], ..Commit::default() };
        persist(&mut journal, forget).unwrap_err();
        drop(journal);
        assert_eq!(verify::journal(&dir).unwrap().integrity, Integrity::Healthy, "{corrupt}");
    }
}

#[test]
fn unreadable_row_is_kept_if_its_record_is_unreadable_too() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _fence) = begun(&dir);
    persist(&mut journal, put(serving())).unwrap();
    drop(journal);
    let db = rusqlite::Connection::open(dir.join("journal.db")).unwrap();
    db.execute_batch("UPDATE ownership SET sum = sum + 1; UPDATE record SET record = x'7b7d'")
        .unwrap();
    drop(db);
    drop(open(&dir));
    let owned = Reader::open(&dir).unwrap().ownership().unwrap();
    assert_eq!((owned.rows.len(), owned.unreadable.len()), (0, 1));
}

#[test]
fn destroying_a_lease_gives_the_operation_a_finalizer_checkpoint() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, fence) = begun(&dir);
    let settled = |step, mark| StepWrite {
        step: StepId::new(step),
        mark,
        failure: None,
        result: "said".into(),
        finished_at: Some(Timestamp::from_millis(9)),
    };
    let made = Commit { steps: vec![settled(1, StepMark::Verified)], ..put(idle()) };
    persist(&mut journal, made).unwrap();
    let current = || {
        let row = Reader::open(&dir).unwrap().operation(OperationId::new(1)).unwrap().unwrap().row;
        let checkpoint = row.checkpoint.unwrap();
        (checkpoint.to_string(), checkpoint.row().lane)
    };
    assert_eq!(current(), ("web-0:verified".to_owned(), RecoveryLane::Complete));
    let destroys_lease =
        |step| Commit { intents: vec![destroys(step, fence)], ..Commit::default() };
    persist(&mut journal, destroys_lease(2)).unwrap();
    assert_eq!(current(), ("finalizer:started".to_owned(), RecoveryLane::Reobserve));
    let fails = vec![settled(2, StepMark::CancelledNoEffect)];
    persist(&mut journal, Commit { steps: fails, ..Commit::default() }).unwrap();
    assert_eq!(current(), ("finalizer:failed".to_owned(), RecoveryLane::Reobserve));
    persist(&mut journal, destroys_lease(3)).unwrap();
    // Creating another slot's lease meanwhile does not hide it.
    persist(&mut journal, creates(4, 1, fence)).unwrap();
    assert_eq!(current(), ("finalizer:started".to_owned(), RecoveryLane::Reobserve));
    // Simulate a crash between the effect and its result. Observing the absence removes the row.
    drop(journal);
    let (mut journal, recovered) = open(&dir);
    assert_eq!(current().0, "finalizer:started");
    assert_eq!(recovered.open_operations[0].steps.len(), 4);
    let doubt = StepWrite { finished_at: None, ..settled(3, StepMark::AmbiguousAfterResume) };
    persist(&mut journal, Commit { steps: vec![doubt], ..Commit::default() }).unwrap();
    assert_eq!(current(), ("web-0:ambiguous-after-resume".to_owned(), RecoveryLane::SafeHold));
    let seen = vec![settled(3, StepMark::Verified), settled(4, StepMark::Verified)];
    persist(&mut journal, Commit { steps: seen, ..put(gone()) }).unwrap();
    assert_eq!(states(&dir).len(), 1, "only the other slot has an ownership row");
    let (text, lane) = current();
    assert_eq!((text.as_str(), lane), ("web-1:verified", RecoveryLane::Complete));
}
