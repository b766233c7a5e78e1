//! Commits reach every copy whole, whatever their size and whatever happens to etcd.

use checkpoint::{
    etcd::EtcdError,
    model::event::Subject,
    sqlite::maintenance::{finding::Integrity, verify},
    store::{Commit, Store as _, StoreError},
};
use sha2::{Digest as _, Sha256};

use super::machine::Machine;
use crate::support::{
    builders::{event, first_commit, gone, persist, put, step_commit},
    etcd::{Etcd, eventually},
};

/// A commit with `count` events of about 100 bytes that hardly compress.
fn noise(seed: u64, count: u64) -> Commit {
    let text = |n: u64| {
        let digest = Sha256::digest(format!("{seed} {n}"));
        digest.iter().map(u8::to_string).collect::<Vec<_>>().join(" ")
    };
    let events = (0..count).map(|n| event(Subject::Run, &text(n), seed)).collect();
    Commit { events, ..Commit::default() }
}

fn keys(etcd: &Etcd, folder: &str) -> usize {
    etcd.ctl(&["get", "--prefix", "--keys-only", folder]).split_whitespace().count()
}

#[test]
fn copies_equal_the_leaders_journal() {
    let etcd = Etcd::start(3, &[]);
    let (leader, standby) = (Machine::new(&etcd), Machine::new(&etcd));
    assert!(!standby.cluster.catch_up().unwrap());
    let (mut journal, recovered) = leader.lead();
    persist(&mut journal, first_commit()).unwrap();
    for step in 1..=20 {
        persist(&mut journal, step_commit(step, 1, 0, recovered.fence)).unwrap();
        assert_eq!(standby.current_rows(), leader.rows());
    }
    persist(&mut journal, step_commit(20, 1, 0, recovered.fence)).unwrap_err();
    persist(&mut journal, Commit { records: vec![gone(0, 99)], ..Commit::default() }).unwrap();
    assert_eq!(standby.current_rows(), leader.rows());
    assert_eq!(Machine::new(&etcd).current_rows(), leader.rows());
    assert_eq!(verify::journal(&standby.dir()).unwrap().integrity, Integrity::Healthy);
}

#[test]
fn commit_beyond_the_request_limit_is_stored_whole() {
    let etcd = Etcd::start(1, &["--max-request-bytes=600000", "--max-txn-ops=8"]);
    let leader = Machine::new(&etcd);
    let (mut journal, _) = leader.lead();
    let records = (0..3_000).map(|index| put(index, 1)).collect();
    persist(&mut journal, Commit { records, ..noise(1, 20_000) }).unwrap();
    assert!(keys(&etcd, "/test/parts/") > 2);
    assert_eq!(Machine::new(&etcd).current_rows(), leader.rows());
}

#[test]
fn old_entries_are_pruned_and_a_late_copy_still_catches_up() {
    let etcd = Etcd::start(1, &[]);
    let (leader, late) = (Machine::new(&etcd), Machine::new(&etcd));
    let (mut journal, _) = leader.lead();
    late.cluster.catch_up().unwrap();
    let mut written = 0;
    eventually("pruning", || {
        for _ in 0..200 {
            written += 1;
            persist(&mut journal, noise(written, 20)).unwrap();
        }
        (keys(&etcd, "/test/log/") as u64 + 100 < written).then_some(())
    });
    drop(journal);
    assert!(etcd.try_ctl(&["get", "--rev=5", "/test/head"]).is_none());
    assert_eq!(late.current_rows(), leader.rows());
}

#[test]
fn writes_that_time_out_are_applied_once() {
    let etcd = Etcd::start(3, &[]);
    let mut settings = checkpoint::etcd::Settings::new(etcd.endpoints(), "/test");
    settings.lease = std::time::Duration::from_mins(1);
    let leader = Machine::with(settings);
    let (mut journal, recovered) = leader.lead();
    persist(&mut journal, first_commit()).unwrap();
    // A paused member executes the request that it holds once it continues.
    for (step, member) in (1..).zip(0..3) {
        etcd.signal(member, "STOP");
        persist(&mut journal, step_commit(step, 1, 0, recovered.fence)).unwrap();
        etcd.signal(member, "CONT");
    }
    assert_eq!(keys(&etcd, "/test/log/"), 5);
    assert_eq!(Machine::new(&etcd).current_rows(), leader.rows());
}

#[test]
fn full_etcd_delays_commits_until_there_is_space() {
    let etcd = Etcd::start(1, &["--quota-backend-bytes=2000000"]);
    let leader = Machine::new(&etcd);
    let (mut journal, _) = leader.lead();
    assert!(!leader.cluster.space().unwrap().is_low());
    let (filler, mut n) = ("x".repeat(100_000), 0);
    while etcd.try_ctl(&["put", &format!("filler/{n}"), &filler]).is_some() {
        n += 1;
    }
    let space = leader.cluster.space().unwrap();
    assert!(space.is_full && space.quota == 2_000_000, "{space:?}");
    journal.submit(first_commit());
    journal.flush();
    let joined = leader.cluster.join(checkpoint::etcd::Member::default());
    assert!(matches!(joined, Err(EtcdError::Full)), "{joined:?}");
    assert!(journal.poll().is_none());
    let deleted = etcd.ctl(&["del", "--prefix", "filler/", "-w", "json"]);
    let deleted: serde_json::Value = serde_json::from_str(&deleted).unwrap();
    etcd.ctl(&["compact", "--physical", &deleted["header"]["revision"].to_string()]);
    etcd.ctl(&["defrag"]);
    etcd.ctl(&["alarm", "disarm"]);
    journal.wait().unwrap().result.unwrap();
}

#[test]
fn commit_that_only_the_local_copy_cannot_store_is_in_doubt() {
    let etcd = Etcd::start(1, &[]);
    let (leader, standby) = (Machine::new(&etcd), Machine::new(&etcd));
    let (mut journal, _) = leader.lead();
    journal.keep_trying();
    // The copy notes its position after etcd has stored the rows.
    let fault = "CREATE TRIGGER fault BEFORE UPDATE ON replica BEGIN SELECT RAISE(FAIL, 'no'); END";
    let copy = rusqlite::Connection::open(leader.cluster.paths().journal()).unwrap();
    copy.execute_batch(fault).unwrap();
    let failed = persist(&mut journal, first_commit());
    assert!(matches!(failed, Err(StoreError::Database(_))), "{failed:?}");
    assert!(journal.is_in_doubt());
    drop(journal);
    assert_eq!(standby.lead().1.open_operations.len(), 1);
}
