//! Behaviour on a full disk, and the number of syncs per commit.

use std::time::{Duration, Instant};

use checkpoint::{
    sqlite::{Journal, JournalLimits},
    store::{Commit, Store, StoreError},
};
use reconciler_core::id::Fence;

use crate::support::builders::{claim, first_commit, home, open, persist, put, step_commit};

/// No intent becomes durable, and earlier commits stay intact.
#[test]
fn full_disk_rejects_all_further_commits() {
    let home = home();
    let dir = home.path().join("run");
    let limits = JournalLimits { pages_max: Some(80) };
    let (mut journal, recovered) =
        Journal::open_with(&dir, &claim(), limits, Box::new(|| {})).unwrap();
    persist(&mut journal, first_commit()).unwrap();
    let mut kept = 0;
    let error = loop {
        let index = u32::try_from(kept).unwrap();
        match persist(&mut journal, step_commit(kept + 1, 1, index, recovered.fence)) {
            Ok(sealed) => assert_eq!(sealed.len(), 1),
            Err(error) => break error,
        }
        kept += 1;
        assert!(kept < 10_000, "the size limit was never reached");
    };
    assert!(matches!(error, StoreError::Full(_)), "{error:?}");
    assert!(!error.is_refusal());
    // Even a commit that would fit is rejected now.
    let again = persist(&mut journal, Commit { records: vec![put(0, 1)], ..Commit::default() });
    assert_eq!(again.unwrap_err().to_string(), error.to_string());
    drop(journal);
    let (_journal, recovered) = open(&dir);
    assert_eq!(recovered.open_operations[0].steps.len() as u64, kept);
    assert_eq!(recovered.records.len() as u64, kept);
    assert_eq!(recovered.last_pass.get(), kept);
}

#[test]
fn batched_commits_share_syncs_and_sequential_ones_do_not() {
    let home = home();
    let (mut journal, recovered) = open(&home.path().join("run"));
    persist(&mut journal, first_commit()).unwrap();
    let before = journal.stats();
    for step in 1..=10 {
        persist(&mut journal, step_commit(step, 1, 0, recovered.fence)).unwrap();
    }
    let chain = journal.stats();
    assert_eq!(chain.syncs - before.syncs, 10);
    assert_eq!(chain.commits - before.commits, 10);
    let mut wave = Commit::default();
    for n in 11..=74 {
        let one = step_commit(n, 1, u32::try_from(n).unwrap(), recovered.fence);
        wave.intents.extend(one.intents);
        wave.records.extend(one.records);
    }
    assert_eq!(persist(&mut journal, wave).unwrap().len(), 64);
    assert_eq!(journal.stats().syncs - chain.syncs, 1);
}

#[test]
fn empty_commit_needs_no_sync() {
    let home = home();
    let (mut journal, _) = open(&home.path().join("run"));
    assert!(Commit::default().is_empty());
    assert!(!step_commit(1, 1, 0, Fence::new(1)).is_empty());
    let before = journal.stats().syncs;
    assert!(persist(&mut journal, Commit::default()).unwrap().is_empty());
    assert_eq!(journal.stats().syncs, before);
    assert!(journal.poll().is_none());
}

/// A trigger stands in for a disk that fails and then recovers.
#[test]
fn failed_commits_are_written_once_the_journal_recovers() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    journal.keep_trying();
    let other = rusqlite::Connection::open(dir.join("journal.db")).unwrap();
    let fault = "CREATE TRIGGER fault BEFORE INSERT ON record BEGIN SELECT abs(-9223372036854775807 - 1); END";
    other.execute_batch(fault).unwrap();
    let tickets = [1, 2].map(|n| journal.submit(step_commit(n.into(), 1, n, recovered.fence)));
    let deadline = Instant::now() + Duration::from_mins(1);
    while journal.outage().is_none() {
        assert!(journal.poll().is_none(), "no intent is durable");
        assert!(Instant::now() < deadline, "the failure is reported");
        std::thread::sleep(Duration::from_millis(5));
    }
    other.execute_batch("DROP TRIGGER fault").unwrap();
    for ticket in tickets {
        let done = journal.wait().unwrap();
        assert_eq!((done.ticket, done.result.unwrap().len()), (ticket, 1));
    }
    assert!(journal.outage().is_none());

    // A journal that is still failing can be closed, and loses only the failed commit.
    other.execute_batch(fault).unwrap();
    journal.submit(step_commit(3, 1, 3, recovered.fence));
    drop(journal);
    other.execute_batch("DROP TRIGGER fault").unwrap();
    let (_journal, recovered) = open(&dir);
    assert_eq!((recovered.open_operations[0].steps.len(), recovered.records.len()), (2, 2));
}
