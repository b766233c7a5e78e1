//! Opening a journal, and passing it from one leader to the next.

use checkpoint::{
    model::owner::OwnerClaim,
    store::{BackendErrorKind, StoreError},
};
use reconciler_core::id::Uuid;

use super::rig::{Run, answer};
use crate::support::builders::{claim, facts, first_commit, step_commit};

fn refusal(run: &Run, claim: &OwnerClaim) -> BackendErrorKind {
    answer(|| run.there.lead(claim, Box::new(|| {}))).unwrap_err().kind()
}

pub(super) fn one_driver_leads_at_a_time(run: &Run) {
    let has_leader = || answer(|| run.there.has_leader()).unwrap();
    assert!(!has_leader());
    assert_eq!(answer(|| run.there.read()).unwrap_err().kind(), BackendErrorKind::Missing);
    let mut leader = run.lead();
    assert_eq!(leader.recovered.previous_owner, None);
    assert_eq!(refusal(run, &claim()), BackendErrorKind::Held);
    assert!(has_leader());
    leader.persist(first_commit()).unwrap();
    drop(leader);
    assert!(!has_leader());
    assert!(run.read().shape().unwrap().is_some());
}

pub(super) fn successor_has_every_commit_and_a_higher_fence(run: &Run) {
    let mut first = run.lead();
    let old = first.recovered.fence;
    first.persist(first_commit()).unwrap();
    first.persist(step_commit(1, 1, 0, old)).unwrap();
    let left = run.read().recovered().unwrap();
    drop(first);

    let run = run.swapped();
    let mut second = run.lead();
    let new = second.recovered.fence;
    assert!(new > old);
    assert_eq!(second.recovered.previous_owner.as_ref().unwrap().fence, old);
    assert_eq!(facts(second.recovered.clone()), facts(left));
    let stale = second.persist(step_commit(2, 1, 1, old));
    assert!(matches!(stale, Err(StoreError::IntentFence { .. })), "{stale:?}");
    second.persist(step_commit(2, 1, 1, new)).unwrap();
    let reader = run.read();
    let fences: Vec<_> = reader.steps(9).unwrap().iter().map(|step| step.fence).collect();
    assert_eq!((fences, reader.owner().unwrap().unwrap().fence), (vec![new, old], new));
}

pub(super) fn another_run_is_refused(run: &Run) {
    let fence = run.lead().recovered.fence;
    let other = OwnerClaim { run: Uuid::from_bytes([8; 16]), ..claim() };
    assert_eq!(refusal(run, &other), BackendErrorKind::OtherRun);
    assert_eq!(run.lead().recovered.previous_owner.unwrap().fence, fence);
}
