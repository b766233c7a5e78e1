//! The lease on an open operation is finite, renewed by writes, and exclusive until it expires.

use std::path::Path;

use checkpoint::{
    model::{
        operation::{OperationWrite, Outcome},
        operation_lease::LeaseRow,
        owner::OwnerClaim,
        step::StepWrite,
    },
    sqlite::{Journal, reader::Reader},
    store::{Commit, OpenError, Store as _},
};
use reconciler_core::{
    checkpoint::StepMark,
    id::{OperationId, StepId},
    time::Timestamp,
};

use crate::support::builders::{claim, first_commit, home, open, opened, persist, step_commit};

/// Half an hour after zero, so that a 900 s lease fits before and after.
const BASE_MS: u64 = 1_800_000;

fn lease(dir: &Path) -> LeaseRow {
    Reader::open(dir).unwrap().leases().unwrap().into_iter().next().unwrap()
}

fn at(ms: u64) -> Timestamp {
    Timestamp::from_millis(ms)
}

fn begun(dir: &Path) -> Journal {
    let (mut journal, _) = open(dir);
    persist(&mut journal, Commit { at: at(BASE_MS), ..first_commit() }).unwrap();
    journal
}

/// A driver on another machine, for which the local lock says nothing about the previous driver.
fn remote_claim(started: u64) -> OwnerClaim {
    OwnerClaim {
        pid: 9,
        host: "there".to_owned(),
        machine: "other".to_owned(),
        started: at(started),
        ..claim()
    }
}

fn crash(journal: Journal) {
    // Like a killed process, release no leases.
    std::mem::forget(journal);
}

/// A renewal needs no extra sync.
#[test]
fn lease_is_renewed_by_each_write_to_its_operation() {
    let home = home();
    let dir = home.path().join("run");
    let mut journal = begun(&dir);
    let first = lease(&dir);
    assert_eq!(first.lease.until, at(BASE_MS + 900_000));
    assert_eq!(first.lease.owner.as_str(), "4711@here");
    let before = journal.stats().syncs;
    let fence = journal.fence();
    let step = Commit { at: at(BASE_MS + 300_000), ..step_commit(1, 1, 0, fence) };
    persist(&mut journal, step).unwrap();
    assert_eq!(lease(&dir).lease.until, at(BASE_MS + 1_200_000));
    assert_eq!(journal.stats().syncs, before + 1);
    // After the clock goes back, the lease ends 900 s from the new time.
    let back = Commit { at: at(BASE_MS), ..step_commit(2, 1, 1, fence) };
    persist(&mut journal, back).unwrap();
    assert_eq!(lease(&dir).lease.until, at(BASE_MS + 900_000));
}

#[test]
fn other_machine_cannot_take_an_unexpired_lease() {
    let home = home();
    let dir = home.path().join("run");
    let journal = begun(&dir);
    crash(journal);
    std::fs::remove_file(dir.join("lock")).unwrap();
    let refused =
        Journal::open(&dir, &remote_claim(BASE_MS + 900_000), Box::new(|| {})).unwrap_err();
    assert!(refused.to_string().contains("4711@here"), "{refused}");
    let OpenError::Leased { lease: held, .. } = refused else { panic!("{refused:?}") };
    assert_eq!(held.lease.until, at(BASE_MS + 900_000));
    assert_eq!(lease(&dir), *held);
    assert_eq!(Reader::open(&dir).unwrap().owner().unwrap().unwrap().fence.get(), 1);
    let (journal, recovered) = open_as(&dir, &remote_claim(BASE_MS + 900_001));
    assert_eq!(recovered.leases, [*held]);
    let taken = lease(&dir);
    assert_eq!((taken.lease.owner.as_str(), taken.lease.handoffs), ("9@there", 1));
    assert_eq!(taken.lease.fence, journal.fence());
}

/// Getting the run's lock proves that the previous driver has exited.
#[test]
fn driver_on_the_same_machine_does_not_wait_for_a_lease() {
    let home = home();
    let dir = home.path().join("run");
    drop_killed(begun(&dir), &dir);
    let (_journal, recovered) = open_as(&dir, &OwnerClaim { started: at(BASE_MS + 1), ..claim() });
    assert_eq!(recovered.open_operations.len(), 1);
    assert_eq!(lease(&dir).lease.until, at(BASE_MS + 900_001));
}

/// The machine id identifies it even if the host name changed and the lock file is gone.
#[test]
fn rebooted_machine_does_not_wait_for_its_own_lease() {
    let home = home();
    let dir = home.path().join("run");
    crash(begun(&dir));
    std::fs::remove_file(dir.join("lock")).unwrap();
    let (pid, host) = (9, "renamed".to_owned());
    let rebooted = OwnerClaim { pid, host, started: at(BASE_MS + 1), ..claim() };
    let (journal, recovered) = open_as(&dir, &rebooted);
    assert_eq!(recovered.open_operations.len(), 1);
    let taken = lease(&dir);
    assert_eq!((taken.lease.owner.as_str(), taken.lease.handoffs), ("9@renamed", 1));
    assert_eq!((taken.lease.fence, taken.lease.until), (journal.fence(), at(BASE_MS + 900_001)));
}

/// Without `/etc/machine-id`, as on Alpine, a machine has another id after each boot.
#[test]
#[cfg(target_os = "linux")]
fn state_directory_is_recognised_after_a_reboot_but_a_copy_is_not() {
    let home = home();
    let dir = home.path().join("run");
    let boot_id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
    let before = OwnerClaim { machine: boot_id.trim().to_owned(), ..claim() };
    let (mut journal, _) = open_as(&dir, &before);
    persist(&mut journal, Commit { at: at(BASE_MS), ..first_commit() }).unwrap();
    crash(journal);
    std::fs::remove_file(dir.join("lock")).unwrap();

    let copy = home.path().join("copy");
    let copied = std::process::Command::new("cp").arg("-a").arg(&dir).arg(&copy).status().unwrap();
    assert!(copied.success());
    let refused = Journal::open(&copy, &remote_claim(BASE_MS + 1), Box::new(|| {})).unwrap_err();
    assert!(matches!(refused, OpenError::Leased { .. }), "{refused:?}");

    let (journal, _) = open_as(&dir, &remote_claim(BASE_MS + 1));
    assert_eq!(lease(&dir).lease.fence, journal.fence());
}

#[test]
fn machine_without_an_id_waits_for_the_lease() {
    let home = home();
    let dir = home.path().join("run");
    let nameless = |started| OwnerClaim { machine: String::new(), ..remote_claim(started) };
    let (mut journal, _) = open_as(&dir, &nameless(BASE_MS));
    persist(&mut journal, Commit { at: at(BASE_MS), ..first_commit() }).unwrap();
    crash(journal);
    std::fs::remove_file(dir.join("lock")).unwrap();
    for early in [nameless(BASE_MS + 900_000), OwnerClaim { started: at(BASE_MS + 1), ..claim() }] {
        let refused = Journal::open(&dir, &early, Box::new(|| {})).unwrap_err();
        assert!(matches!(refused, OpenError::Leased { .. }), "{refused:?}");
    }
    let (journal, _) = open_as(&dir, &nameless(BASE_MS + 900_001));
    assert_eq!(lease(&dir).lease.fence, journal.fence());
}

#[test]
fn graceful_shutdown_releases_leases() {
    let home = home();
    let dir = home.path().join("run");
    drop(begun(&dir));
    let (journal, _) = open_as(&dir, &remote_claim(BASE_MS));
    assert_eq!(journal.fence().get(), 2);
}

#[test]
fn closed_operation_has_no_lease() {
    let home = home();
    let dir = home.path().join("run");
    let mut journal = begun(&dir);
    persist(&mut journal, Commit { operations: vec![opened(2)], ..Commit::default() }).unwrap();
    let close = OperationWrite::Close {
        id: OperationId::new(1),
        outcome: Outcome::Succeeded,
        superseded_by: None,
    };
    persist(&mut journal, Commit { operations: vec![close], ..Commit::default() }).unwrap();
    let left: Vec<_> = Reader::open(&dir).unwrap().leases().unwrap();
    assert_eq!(left.iter().map(|row| row.operation.get()).collect::<Vec<_>>(), [2]);
}

#[test]
fn operation_is_locked_until_its_effects_have_results() {
    let home = home();
    let dir = home.path().join("run");
    let mut journal = begun(&dir);
    let fence = journal.fence();
    assert!(!is_locked(&dir, 1));
    persist(&mut journal, step_commit(1, 1, 0, fence)).unwrap();
    persist(&mut journal, step_commit(2, 1, 1, fence)).unwrap();
    let evidence = |step| StepWrite {
        step: StepId::new(step),
        mark: StepMark::Verified,
        failure: None,
        result: "ok".into(),
        finished_at: Some(at(5)),
    };
    persist(&mut journal, Commit { steps: vec![evidence(1)], ..Commit::default() }).unwrap();
    assert!(is_locked(&dir, 1), "one of two effects is still in flight");
    persist(&mut journal, Commit { steps: vec![evidence(2)], ..Commit::default() }).unwrap();
    assert!(!is_locked(&dir, 1));
    // A rejected intent was never sent, so it takes no lock.
    persist(&mut journal, step_commit(1, 1, 0, fence)).unwrap_err();
    assert!(!is_locked(&dir, 1));
}

#[test]
fn aborted_operation_removes_its_lock_after_its_effects_end() {
    let home = home();
    let dir = home.path().join("run");
    let mut journal = begun(&dir);
    let fence = journal.fence();
    let ended = |step| StepWrite {
        step: StepId::new(step),
        mark: StepMark::Verified,
        failure: None,
        result: "ok".into(),
        finished_at: Some(at(5)),
    };
    let name = dir.join("operations/1.lock");
    persist(&mut journal, step_commit(1, 1, 0, fence)).unwrap();
    let off = OperationWrite::Break { id: OperationId::new(1) };
    persist(&mut journal, Commit { operations: vec![off], ..Commit::default() }).unwrap();
    assert!(is_locked(&dir, 1), "an effect is in flight");
    persist(&mut journal, Commit { steps: vec![ended(1)], ..Commit::default() }).unwrap();
    assert!(!name.exists());

    persist(&mut journal, Commit { operations: vec![opened(2)], ..Commit::default() }).unwrap();
    persist(&mut journal, step_commit(2, 2, 1, fence)).unwrap();
    persist(&mut journal, Commit { steps: vec![ended(2)], ..Commit::default() }).unwrap();
    let name = dir.join("operations/2.lock");
    assert!(name.exists() && !is_locked(&dir, 2));
    let all = OperationWrite::Abandon { group: "web".parse().unwrap() };
    persist(&mut journal, Commit { operations: vec![all], ..Commit::default() }).unwrap();
    assert!(!name.exists());
}

#[test]
fn unexpected_file_at_the_lock_path_is_reported() {
    let home = home();
    let dir = home.path().join("run");
    drop(begun(&dir));
    std::fs::create_dir_all(dir.join("operations/9.lock")).unwrap();
    let refused = Journal::open(&dir, &claim(), Box::new(|| {})).unwrap_err();
    let why = std::error::Error::source(&refused).unwrap().to_string();
    assert!(why.contains("operations/9.lock"), "{refused}: {why}");
}

pub(crate) fn is_locked(dir: &Path, operation: u64) -> bool {
    use rustix::fs::{FlockOperation, flock};
    let Ok(file) = std::fs::File::open(dir.join(format!("operations/{operation}.lock"))) else {
        return false;
    };
    flock(&file, FlockOperation::NonBlockingLockExclusive).is_err()
}

fn open_as(dir: &Path, claim: &OwnerClaim) -> (Journal, checkpoint::model::recovered::Recovered) {
    Journal::open(dir, claim, Box::new(|| {})).unwrap()
}

/// Simulates a kill within one process by replacing the lock file with a copy.
fn drop_killed(journal: Journal, dir: &Path) {
    crash(journal);
    std::fs::rename(dir.join("lock"), dir.join("lock.dead")).unwrap();
    std::fs::copy(dir.join("lock.dead"), dir.join("lock")).unwrap();
}

#[test]
fn unreadable_lease_is_replaced() {
    let home = home();
    let dir = home.path().join("run");
    drop(begun(&dir));
    let db = rusqlite::Connection::open(dir.join("journal.db")).unwrap();
    assert_eq!(db.execute("UPDATE operation_lease SET owner = ''", []).unwrap(), 1);
    drop(db);
    let (journal, recovered) = open(&dir);
    assert_eq!(recovered.unreadable.len(), 1);
    assert_eq!(lease(&dir).lease.fence, journal.fence());
}

/// Later commits are rejected.
#[test]
fn commit_is_acknowledged_even_if_its_lock_cannot_be_removed() {
    let home = home();
    let dir = home.path().join("run");
    let mut journal = begun(&dir);
    let fence = journal.fence();
    persist(&mut journal, step_commit(1, 1, 0, fence)).unwrap();
    let evidence = StepWrite {
        step: StepId::new(1),
        mark: StepMark::Verified,
        failure: None,
        result: "ok".into(),
        finished_at: Some(at(5)),
    };
    // A directory at the lock's path cannot be removed as a file.
    let name = dir.join("operations/1.lock");
    std::fs::rename(&name, dir.join("operations/elsewhere")).unwrap();
    std::fs::create_dir(&name).unwrap();
    let close = OperationWrite::Close {
        id: OperationId::new(1),
        outcome: Outcome::Succeeded,
        superseded_by: None,
    };
    let last = Commit { steps: vec![evidence], operations: vec![close], ..Commit::default() };
    persist(&mut journal, last).unwrap();
    let refused =
        persist(&mut journal, Commit { operations: vec![opened(2)], ..Commit::default() });
    let refused = refused.unwrap_err();
    assert!(matches!(refused, checkpoint::store::StoreError::Lock(_)), "{refused:?}");
    drop(journal);
    let row = Reader::open(&dir).unwrap().operation(OperationId::new(1)).unwrap().unwrap().row;
    assert!(row.closed_at.is_some());
    assert!(Reader::open(&dir).unwrap().operation(OperationId::new(2)).unwrap().is_none());
}
