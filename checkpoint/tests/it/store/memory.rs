//! The in-memory store's simulated restarts.

use checkpoint::{
    memory::MemoryStore,
    store::{Commit, Store},
};
use reconciler_core::id::Fence;

use crate::support::builders::put;

/// It also acknowledges commits in order.
#[test]
fn memory_store_restarts_with_only_polled_commits() {
    let mut store = MemoryStore::new();
    let first = store.submit(Commit { records: vec![put(0, 1)], ..Commit::default() });
    let second = store.submit(Commit { records: vec![put(1, 1)], ..Commit::default() });
    assert!(first < second);
    assert_eq!(store.poll().unwrap().ticket, first);
    let (mut next, recovered) = store.restart();
    assert_eq!((recovered.records.len(), next.fence()), (1, Fence::new(2)));
    assert!(next.poll().is_none());
    store.fence_off();
    assert_eq!(store.poll().unwrap().ticket, second);
    let refused = store.submit(Commit::default());
    let answer = store.poll().unwrap();
    assert_eq!(answer.ticket, refused);
    assert!(!answer.result.unwrap_err().is_refusal());
}
