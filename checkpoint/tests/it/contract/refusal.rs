//! A refused commit is rolled back alone, and the store accepts later commits.

use checkpoint::{
    model::operation::{OperationWrite, Outcome},
    store::{BackendError, BackendErrorKind, Commit, StoreError},
};
use reconciler_core::id::{Fence, OperationId};

use super::rig::{Run, Term};
use crate::support::builders::{
    first_commit, intent, opened, plan, put, shape_row, step_commit, used, verified,
};

fn close(id: u64) -> OperationWrite {
    let id = OperationId::new(id);
    OperationWrite::Close { id, outcome: Outcome::Interrupted, superseded_by: None }
}

fn check(leader: &mut Term, commit: Commit, expect: &str) {
    let refused = leader.persist(commit).unwrap_err();
    let refused = BackendError::from(refused);
    assert_eq!((refused.kind(), refused.to_string().as_str()), (BackendErrorKind::Refused, expect));
}

pub(super) fn plan_can_be_used_only_once_even_across_restarts(run: &Run) {
    let mut leader = run.lead();
    assert!(!leader.store.is_used(&plan(1)));
    leader.persist(first_commit()).unwrap();
    assert!(leader.store.is_used(&plan(1)));
    drop(leader);
    let mut leader = run.lead();
    assert_eq!(leader.recovered.serial.get(), 1);
    assert!(leader.store.is_used(&plan(1)));
    let again = Commit { used_plan: Some(used(1)), records: vec![put(3, 1)], ..Commit::default() };
    let refused = leader.persist(again).unwrap_err();
    assert!(matches!(refused, StoreError::PlanUsed(hash) if hash == plan(1)));
    let next = Commit { used_plan: Some(used(2)), ..Commit::default() };
    leader.persist(next).unwrap();
    drop(leader);
    // No part of the refused commit was stored.
    let recovered = run.swapped().lead().recovered;
    assert_eq!((recovered.records.len(), recovered.serial.get()), (0, 2));
}

pub(super) fn refusal_does_not_affect_other_commits_in_its_batch(run: &Run) {
    let mut leader = run.lead();
    leader.persist(first_commit()).unwrap();
    let twice = Commit { used_plan: Some(used(1)), ..Commit::default() };
    for index in 0..20 {
        let step = u64::from(index) + 1;
        leader.store.submit(step_commit(step, 1, index, leader.recovered.fence));
        leader.store.submit(twice.clone());
    }
    for _ in 0..20 {
        assert_eq!(leader.wait().result.unwrap().len(), 1);
        assert!(matches!(leader.wait().result, Err(StoreError::PlanUsed(_))));
    }
    assert!(leader.store.poll().is_none());
}

pub(super) fn older_shape_never_replaces_a_newer_one(run: &Run) {
    let mut leader = run.lead();
    let with = |generation, count| Commit {
        shape: Some(shape_row(generation, count)),
        ..Commit::default()
    };
    leader.persist(with(5, 3)).unwrap();
    for wrong in [with(4, 0), with(5, 0)] {
        check(&mut leader, wrong, "the new shape cannot replace the current one");
    }
    leader.persist(with(6, 0)).unwrap();
    // The same content may get a new file digest.
    let mut row = shape_row(6, 0);
    row.file_digest = Some("saved again".to_owned());
    leader.persist(Commit { shape: Some(row), ..Commit::default() }).unwrap();
    drop(leader);
    let recovered = run.swapped().lead().recovered;
    assert_eq!(recovered.shape.unwrap().shape.generation.get(), 6);
    assert_eq!(recovered.file_digest.as_deref(), Some("saved again"));
}

pub(super) fn closed_operations_reused_ids_and_wrong_fences_are_refused(run: &Run) {
    let mut leader = run.lead();
    let fence = leader.recovered.fence;
    leader.persist(first_commit()).unwrap();
    leader.persist(step_commit(1, 1, 0, fence)).unwrap();
    let intents = |intent| Commit { intents: vec![intent], ..Commit::default() };
    let operations = |write| Commit { operations: vec![write], ..Commit::default() };
    check(&mut leader, intents(intent(1, 1, 2, fence)), "step 1 already exists");
    check(&mut leader, intents(intent(2, 8, 2, fence)), "operation 8 is not open");
    check(&mut leader, operations(opened(1)), "operation 1 already exists");
    let stale = intents(intent(2, 1, 2, Fence::new(9)));
    check(&mut leader, stale, "the intent of step 2 has fence 9, but the store has fence 1");
    leader.persist(operations(close(1))).unwrap();
    check(&mut leader, operations(close(1)), "operation 1 is not open");
    check(&mut leader, intents(intent(2, 1, 2, fence)), "operation 1 is not open");
    // A late result of a closed operation is stored, and does not reopen the operation.
    leader.persist(verified(1)).unwrap();
    check(&mut leader, verified(44), "step 44 does not exist");
}

pub(super) fn newest_step_determines_a_slots_checkpoint(run: &Run) {
    let checkpoints = || -> Vec<String> {
        let open = run.read().recovered().unwrap().open_operations;
        open.into_iter().map(|one| one.row.checkpoint.unwrap().to_string()).collect()
    };
    let mut leader = run.lead();
    leader.persist(first_commit()).unwrap();
    leader.persist(Commit { operations: vec![opened(2)], ..Commit::default() }).unwrap();
    for (step, operation, index) in [(1, 1, 0), (2, 1, 2), (3, 2, 0), (4, 1, 1), (5, 1, 0)] {
        leader.persist(step_commit(step, operation, index, leader.recovered.fence)).unwrap();
    }
    // The second intent reuses a step id, so the first is rolled back with it.
    let half =
        vec![intent(6, 1, 0, leader.recovered.fence), intent(5, 1, 1, leader.recovered.fence)];
    let half = Commit { intents: half, ..Commit::default() };
    check(&mut leader, half, "step 5 already exists");
    leader.persist(verified(5)).unwrap();
    assert_eq!(checkpoints(), ["web-1:effect-pending", "web-0:effect-pending"]);
    drop(leader);
    let mut leader = run.lead();
    leader.persist(verified(4)).unwrap();
    assert_eq!(checkpoints(), ["web-2:effect-pending", "web-0:effect-pending"]);
    leader.persist(verified(2)).unwrap();
    assert_eq!(checkpoints(), ["web-0:verified", "web-0:effect-pending"], "step 1 is superseded");
}
