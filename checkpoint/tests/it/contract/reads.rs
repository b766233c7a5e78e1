//! Reading back the history, the resources and the spend.

use std::sync::Arc;

use checkpoint::{
    model::operation::{OperationWrite, Outcome},
    store::{Commit, ResourceWrite},
};
use reconciler_core::{cost::Ledger, durable::Durable, id::OperationId};

use super::rig::Run;
use crate::support::builders::{begun, first_commit, plan, shape_row, step_commit, used};

pub(super) fn history_is_paged_and_ordered(run: &Run) {
    let (mut leader, id) = (run.lead(), OperationId::new(1));
    leader.persist(first_commit()).unwrap();
    // The last event repeats the first.
    for (step, index) in [(1, 0), (2, 1), (3, 2), (4, 0)] {
        leader.persist(step_commit(step, 1, index, leader.recovered.fence)).unwrap();
    }
    let reader = run.read();
    let events = |after, limit| -> Vec<_> {
        reader.events(after, limit).unwrap().iter().map(|row| (row.seq, row.count)).collect()
    };
    assert_eq!(events(None, 2), [(2, 1), (3, 1)]);
    assert_eq!(events(Some(0), 2), [(1, 2), (2, 1)]);
    assert_eq!(events(Some(2), 9), [(3, 1)]);
    let passes: Vec<_> = reader.passes(2).unwrap().iter().map(|row| row.pass.get()).collect();
    assert_eq!(passes, [4, 3]);
    assert_eq!(reader.shape().unwrap(), Some(shape_row(1, 4)));
    assert_eq!(reader.used_plans().unwrap(), [plan(1)]);
    assert!(reader.is_used(&plan(1)).unwrap() && !reader.is_used(&plan(2)).unwrap());
    assert!(!reader.has_succeeded(&plan(1)).unwrap());

    let close = OperationWrite::Close { id, outcome: Outcome::Succeeded, superseded_by: None };
    leader.persist(Commit { operations: vec![close], ..Commit::default() }).unwrap();
    let reader = run.read();
    assert!(reader.has_succeeded(&plan(1)).unwrap() && !reader.has_succeeded(&plan(2)).unwrap());
    assert_eq!(reader.operation(id).unwrap().unwrap().steps.len(), 4);
    assert_eq!(reader.operation(id.next()).unwrap(), None);
    assert!(reader.unreadable(id).unwrap().is_empty() && reader.leases().unwrap().is_empty());
}

pub(super) fn resources_and_spend_are_atomic_with_their_commit(run: &Run) {
    use ResourceWrite::{Begin, Put, Remove};
    let json = r#"{"at": 5, "groups": {"web": {"per_hour": 7, "spent": 9, "carry": 1}}}"#;
    let ledger: Arc<Ledger> = Arc::new(serde_json::from_str(json).unwrap());
    let confirming = || Commit { used_plan: Some(used(9)), ..Commit::default() };
    let mut leader = run.lead();
    let store = leader.store.resources().unwrap();
    let spend = ResourceWrite::Ledger(Arc::clone(&ledger));
    store.submit_with(confirming(), vec![Begin(begun("a")), Put(begun("b")), spend]);
    assert!(store.take_durable().is_empty(), "nothing is durable before its commit");
    leader.wait().result.unwrap();
    let store = leader.store.resources().unwrap();
    let durable: Vec<_> = store.take_durable().into_iter().map(Durable::redeem).collect();
    assert_eq!(durable, [begun("a")]);

    // The plan is used, so this commit is refused as a whole. The next one shares its batch.
    store.submit_with(confirming(), vec![Begin(begun("x")), Remove(begun("a").id.clone())]);
    store.submit_with(Commit::default(), vec![Remove(begun("b").id.clone()), Put(begun("c"))]);
    assert_eq!((leader.wait().result.is_ok(), leader.wait().result.is_ok()), (false, true));
    assert!(leader.store.resources().unwrap().take_durable().is_empty());

    let expected = (["a", "c"].map(begun).map(Arc::unwrap_or_clone).to_vec(), (*ledger).clone());
    let mut reader = run.read();
    assert_eq!((reader.recovered_with_resources().unwrap().1, reader.ledger().unwrap()), expected);
    drop(leader);
    let mut next = run.swapped().lead();
    let store = next.store.resources().unwrap();
    assert_eq!((store.recovered_resources(), store.recovered_ledger()), expected);
}
