//! One driver per run: the lock, the fence, and the rejection of stale drivers.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::Path,
};

use checkpoint::{
    local::paths::StatePaths,
    model::{
        event::Subject,
        operation::{OperationWrite, Outcome},
        owner::OwnerClaim,
        record::{GroupWrite, RecordWrite},
        step::StepWrite,
    },
    sqlite::Journal,
    store::{Commit, OpenError, StoreError},
};
use reconciler_core::{
    checkpoint::StepMark,
    id::{Fence, OperationId, StepId, Uuid},
    time::Timestamp,
};

use crate::support::builders::{
    RUN, claim, event, first_commit, gone, home, open, opened, persist, put, shape_row, slot,
    step_commit,
};

fn refusal(dir: &Path, claim: &OwnerClaim) -> OpenError {
    Journal::open(dir, claim, Box::new(|| {})).err().unwrap()
}

#[test]
fn second_driver_is_refused_with_the_first_ones_pid() {
    let home = home();
    let dir = home.path().join("run");
    let first = OwnerClaim { pid: std::process::id(), ..claim() };
    let (journal, _) = Journal::open(&dir, &first, Box::new(|| {})).unwrap();
    let second = OwnerClaim { pid: 1, started: Timestamp::from_millis(5), ..claim() };
    let refused = refusal(&dir, &second);
    assert!(refused.to_string().contains(&format!("pid {}", first.pid)), "{refused}");
    let OpenError::Held { owner: Some(owner), .. } = refused else { panic!("{refused:?}") };
    assert_eq!((owner.pid, owner.started), (first.pid, first.started));
    assert_eq!(owner.fence, Fence::new(1));
    drop(journal);
    open(&dir);
}

#[test]
fn refusal_does_not_name_an_owner_that_has_exited() {
    let home = home();
    let dir = home.path().join("run");
    let ended = OwnerClaim { pid: u32::MAX, ..claim() };
    drop(Journal::open(&dir, &ended, Box::new(|| {})).unwrap());
    let lock = StatePaths::new(&dir).lock();
    let held = fs::File::open(lock).unwrap();
    held.lock().unwrap();
    let refused = refusal(&dir, &claim());
    assert!(matches!(refused, OpenError::Held { owner: None, .. }), "{refused:?}");
    assert!(!refused.to_string().contains("pid"), "{refused}");
}

#[test]
fn each_driver_gets_the_next_fence() {
    let home = home();
    let dir = home.path().join("run");
    let (journal, recovered) = open(&dir);
    assert_eq!((journal.fence(), recovered.previous_owner), (Fence::new(1), None));
    drop(journal);
    for n in 2..5 {
        let (journal, recovered) = open(&dir);
        assert_eq!((journal.fence(), recovered.fence), (Fence::new(n), Fence::new(n)));
        assert_eq!(recovered.previous_owner.unwrap().fence, Fence::new(n - 1));
    }
}

#[test]
fn stale_driver_cannot_write() {
    let freed = GroupWrite { group: slot(0).group, hold: None };
    let negatives: [(&str, Commit); 9] = [
        ("finalize", Commit { records: vec![gone(0, 9)], ..Commit::default() }),
        ("append", step_commit(2, 1, 1, Fence::new(1))),
        (
            "result",
            Commit {
                steps: vec![StepWrite {
                    step: StepId::new(1),
                    mark: StepMark::Verified,
                    failure: None,
                    result: "late".into(),
                    finished_at: None,
                }],
                ..Commit::default()
            },
        ),
        (
            "terminalize",
            Commit {
                operations: vec![OperationWrite::Close {
                    id: OperationId::new(1),
                    outcome: Outcome::Succeeded,
                    superseded_by: None,
                }],
                ..Commit::default()
            },
        ),
        ("renew", Commit { records: vec![put(0, 77)], ..Commit::default() }),
        ("delete", Commit { records: vec![RecordWrite::Remove(slot(0))], ..Commit::default() }),
        ("shape", Commit { shape: Some(shape_row(2, 9)), ..Commit::default() }),
        ("hold", Commit { groups: vec![freed], ..Commit::default() }),
        ("tell", Commit { events: vec![event(Subject::Run, "mine", 1)], ..Commit::default() }),
    ];
    for (what, commit) in negatives {
        let home = home();
        let dir = home.path().join("run");
        let (mut stale, recovered) = open(&dir);
        persist(&mut stale, first_commit()).unwrap();
        persist(&mut stale, step_commit(1, 1, 0, recovered.fence)).unwrap();
        // With the lock file removed, two processes can believe that they own the run.
        fs::remove_file(dir.join("lock")).unwrap();
        let (mut present, before) = open(&dir);
        let refused = persist(&mut stale, commit).unwrap_err();
        let fences = (Fence::new(1), Fence::new(2));
        let StoreError::Fenced { mine, present: found } = refused else { panic!("{refused:?}") };
        assert_eq!((mine, found), fences, "{what}");
        // The stale driver stays rejected while the current one continues.
        let again = persist(&mut stale, Commit::default()).unwrap_err();
        assert!(matches!(again, StoreError::Fenced { .. }), "{what}");
        // The stale driver still has effects in flight, so its operation waits for their results.
        persist(&mut present, Commit { operations: vec![opened(2)], ..Commit::default() }).unwrap();
        persist(&mut present, step_commit(2, 2, 1, Fence::new(2))).unwrap();
        drop((stale, present));
        let (_journal, after) = open(&dir);
        assert_eq!(after.records.len(), before.records.len() + 1, "{what}");
        assert_eq!(after.shape, before.shape, "{what}");
        assert_eq!(after.open_operations[0].steps[0], before.open_operations[0].steps[0], "{what}");
    }
}

#[test]
fn journal_of_another_run_is_refused_unchanged() {
    let home = home();
    let dir = home.path().join("run");
    drop(open(&dir));
    let other = OwnerClaim { run: Uuid::from_bytes([9; 16]), ..claim() };
    let refused = refusal(&dir, &other);
    let OpenError::OtherRun { expected, found, .. } = refused else { panic!("{refused:?}") };
    assert_eq!((expected, found), (other.run, RUN));
    assert_eq!(open(&dir).0.fence(), Fence::new(2));
}

/// Directories are 0700 and files 0600, regardless of the umask and of earlier modes.
#[test]
fn state_is_private_to_its_owner() {
    let home = home();
    let dir = home.path().join("state").join("run");
    fs::create_dir_all(&dir).unwrap();
    fs::set_permissions(&dir, fs::Permissions::from_mode(0o755)).unwrap();
    let (mut journal, _) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o7777;
    assert_eq!(mode(&dir), 0o700);
    for name in ["journal.db", "journal.db-wal", "journal.db-shm", "lock"] {
        assert_eq!(mode(&dir.join(name)), 0o600, "{name}");
    }
}

#[test]
fn permissions_removed_by_the_owner_are_not_restored() {
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o7777;
    for (name, narrow) in [("", 0o500), ("journal.db", 0o400), ("lock", 0o400)] {
        let home = home();
        let dir = home.path().join("run");
        drop(open(&dir));
        let path = if name.is_empty() { dir.clone() } else { dir.join(name) };
        fs::set_permissions(&path, fs::Permissions::from_mode(narrow)).unwrap();
        let before = fs::read(dir.join("journal.db")).unwrap();
        let refused = refusal(&dir, &claim());
        assert!(matches!(refused, OpenError::Narrow { .. }), "{name}: {refused:?}");
        assert_eq!(mode(&path), narrow, "{name}");
        assert_eq!(fs::read(dir.join("journal.db")).unwrap(), before);
        fs::set_permissions(&path, fs::Permissions::from_mode(narrow | 0o700)).unwrap();
        drop(open(&dir));
        assert_eq!(mode(&path) & 0o077, 0, "{name}");
    }
}

/// A link could redirect a write to another user's file.
#[test]
fn links_are_refused() {
    for name in ["journal.db", "journal.db-wal", "lock"] {
        let home = home();
        let (dir, target) = (home.path().join("run"), home.path().join("target"));
        fs::create_dir(&dir).unwrap();
        fs::write(&target, b"precious").unwrap();
        symlink(&target, dir.join(name)).unwrap();
        let refused = refusal(&dir, &claim());
        assert!(matches!(refused, OpenError::Unsafe { .. }), "{name}: {refused:?}");
        assert_eq!(fs::read(&target).unwrap(), b"precious");
    }
    let home = home();
    let (dir, link) = (home.path().join("run"), home.path().join("link"));
    drop(open(&dir));
    symlink(&dir, &link).unwrap();
    assert!(matches!(refusal(&link, &claim()), OpenError::Unsafe { .. }));
}
