//! A refused commit is rolled back alone, and the store accepts later commits.

use checkpoint::{
    model::{
        operation::{OperationWrite, Outcome},
        step::StepWrite,
    },
    sqlite::{Journal, reader::Reader},
    store::{Commit, Store, StoreError},
};
use reconciler_core::{
    checkpoint::StepMark,
    id::{Fence, OperationId, StepId},
};

use crate::support::builders::{
    first_commit, home, intent, open, opened, persist, plan, put, shape_row, step_commit, used,
};

fn close(id: u64) -> OperationWrite {
    let id = OperationId::new(id);
    OperationWrite::Close { id, outcome: Outcome::Interrupted, superseded_by: None }
}

fn check(journal: &mut Journal, commit: Commit, expect: &str) {
    let refused = persist(journal, commit).unwrap_err();
    assert!(refused.is_refusal(), "{refused}");
    assert_eq!(refused.to_string(), expect);
}

#[test]
fn plan_can_be_used_only_once_even_across_restarts() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _) = open(&dir);
    assert!(!journal.is_used(&plan(1)));
    persist(&mut journal, first_commit()).unwrap();
    assert!(journal.is_used(&plan(1)));
    drop(journal);
    let (mut journal, recovered) = open(&dir);
    assert_eq!(recovered.serial.get(), 1);
    assert!(journal.is_used(&plan(1)));
    let again = Commit { used_plan: Some(used(1)), records: vec![put(3, 1)], ..Commit::default() };
    let refused = persist(&mut journal, again).unwrap_err();
    assert!(matches!(refused, StoreError::PlanUsed(hash) if hash == plan(1)));
    let next = Commit { used_plan: Some(used(2)), ..Commit::default() };
    persist(&mut journal, next).unwrap();
    drop(journal);
    // No part of the refused commit was stored.
    let (_journal, recovered) = open(&dir);
    assert_eq!((recovered.records.len(), recovered.serial.get()), (0, 2));
}

#[test]
fn refusal_does_not_affect_other_commits_in_its_batch() {
    let home = home();
    let (mut journal, recovered) = open(&home.path().join("run"));
    persist(&mut journal, first_commit()).unwrap();
    let twice = Commit { used_plan: Some(used(1)), ..Commit::default() };
    for index in 0..20 {
        let step = u64::from(index) + 1;
        journal.submit(step_commit(step, 1, index, recovered.fence));
        journal.submit(twice.clone());
    }
    for _ in 0..20 {
        assert_eq!(journal.wait().unwrap().result.unwrap().len(), 1);
        assert!(matches!(journal.wait().unwrap().result, Err(StoreError::PlanUsed(_))));
    }
    assert!(journal.wait().is_none());
}

#[test]
fn older_shape_never_replaces_a_newer_one() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _) = open(&dir);
    let with = |generation, count| Commit {
        shape: Some(shape_row(generation, count)),
        ..Commit::default()
    };
    persist(&mut journal, with(5, 3)).unwrap();
    for wrong in [with(4, 0), with(5, 0)] {
        check(&mut journal, wrong, "the new shape cannot replace the current one");
    }
    persist(&mut journal, with(6, 0)).unwrap();
    // The same content may get a new file digest.
    let mut row = shape_row(6, 0);
    row.file_digest = Some("saved again".to_owned());
    persist(&mut journal, Commit { shape: Some(row), ..Commit::default() }).unwrap();
    drop(journal);
    let (_journal, recovered) = open(&dir);
    assert_eq!(recovered.shape.unwrap().shape.generation.get(), 6);
    assert_eq!(recovered.file_digest.as_deref(), Some("saved again"));
}

#[test]
fn closed_operations_reused_ids_and_wrong_fences_are_refused() {
    let home = home();
    let (mut journal, recovered) = open(&home.path().join("run"));
    let fence = recovered.fence;
    persist(&mut journal, first_commit()).unwrap();
    persist(&mut journal, step_commit(1, 1, 0, fence)).unwrap();
    let intents = |intent| Commit { intents: vec![intent], ..Commit::default() };
    let operations = |write| Commit { operations: vec![write], ..Commit::default() };
    check(&mut journal, intents(intent(1, 1, 2, fence)), "step 1 already exists");
    check(&mut journal, intents(intent(2, 8, 2, fence)), "operation 8 is not open");
    check(&mut journal, operations(opened(1)), "operation 1 already exists");
    let stale = intents(intent(2, 1, 2, Fence::new(9)));
    check(&mut journal, stale, "the intent of step 2 has fence 9, but the store has fence 1");
    persist(&mut journal, operations(close(1))).unwrap();
    check(&mut journal, operations(close(1)), "operation 1 is not open");
    check(&mut journal, intents(intent(2, 1, 2, fence)), "operation 1 is not open");
    // A late result of a closed operation is stored, and does not reopen the operation.
    persist(&mut journal, verified(1)).unwrap();
    check(&mut journal, verified(44), "step 44 does not exist");
}

#[test]
fn newest_step_determines_a_slots_checkpoint() {
    let home = home();
    let dir = home.path().join("run");
    let checkpoints = || -> Vec<String> {
        let open = Reader::open(&dir).unwrap().recovered().unwrap().open_operations;
        open.into_iter().map(|one| one.row.checkpoint.unwrap().to_string()).collect()
    };
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    persist(&mut journal, Commit { operations: vec![opened(2)], ..Commit::default() }).unwrap();
    for (step, operation, index) in [(1, 1, 0), (2, 1, 2), (3, 2, 0), (4, 1, 1), (5, 1, 0)] {
        persist(&mut journal, step_commit(step, operation, index, recovered.fence)).unwrap();
    }
    // The second intent reuses a step id, so the first is rolled back with it.
    let half = vec![intent(6, 1, 0, recovered.fence), intent(5, 1, 1, recovered.fence)];
    let half = Commit { intents: half, ..Commit::default() };
    check(&mut journal, half, "step 5 already exists");
    persist(&mut journal, verified(5)).unwrap();
    assert_eq!(checkpoints(), ["web-1:effect-pending", "web-0:effect-pending"]);
    drop(journal);
    let (mut journal, _) = open(&dir);
    persist(&mut journal, verified(4)).unwrap();
    assert_eq!(checkpoints(), ["web-2:effect-pending", "web-0:effect-pending"]);
    persist(&mut journal, verified(2)).unwrap();
    assert_eq!(checkpoints(), ["web-0:verified", "web-0:effect-pending"], "step 1 is superseded");
}

#[test]
fn batch_with_a_refusal_equals_the_batch_without_it() {
    let kept = |refused: bool| {
        let home = home();
        let dir = home.path().join("run");
        let (mut journal, recovered) = open(&dir);
        let step = |step, index| step_commit(step, 1, index, recovered.fence);
        journal.submit(first_commit());
        journal.submit(step(1, 0));
        if refused {
            journal.submit(Commit { steps: verified(1).steps, ..step(1, 1) });
        }
        journal.submit(step(2, 0));
        let answers = std::iter::from_fn(|| journal.wait());
        assert_eq!(answers.filter(|answer| answer.result.is_err()).count(), usize::from(refused));
        assert_eq!(journal.stats().syncs, 1);
        Reader::open(&dir).unwrap().recovered().unwrap()
    };
    assert_eq!(kept(true), kept(false));
}

/// A commit that marks a step as verified.
fn verified(step: u64) -> Commit {
    let (step, mark, result) = (StepId::new(step), StepMark::Verified, "ok".into());
    let write = StepWrite { step, mark, failure: None, result, finished_at: None };
    Commit { steps: vec![write], ..Commit::default() }
}
