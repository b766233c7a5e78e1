//! Replacing a journal with a backup or an empty journal.
//!
//! Nothing is deleted and no fence is reused. A kill at any point leaves either the old journal or
//! the new one.

use std::{
    env, fs,
    os::unix::process::ExitStatusExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use checkpoint::{
    model::recovered::Recovered,
    sqlite::{
        maintenance::{
            backup,
            backup::BackupError,
            finding::Integrity,
            restore::{ReplaceError, Replaced, Replacement, Source},
            verify,
        },
        reader::Reader,
    },
    store::{Commit, OpenError, ResourceStore as _, ResourceWrite},
};
use reconciler_core::{
    id::{Fence, Uuid},
    time::Timestamp,
};
use rustix::process::{Signal, getpid, kill_process};

use crate::support::builders::{
    RUN, facts, files, first_commit, home, open, persist, populate_journal, step_commit,
};

const NOW: Timestamp = Timestamp::from_millis(1_796_000_000_000);
const CHILD_DIR: &str = "LEVELHEAD_TEST_REPLACE_DIR";
const CHILD_STEP: &str = "LEVELHEAD_TEST_RESTORE_STEP";

fn replacement(dir: &Path, source: Source, seen: u64) -> Replacement<'_> {
    Replacement { dir, source, run: Some(RUN), seen: Fence::new(seen), now: NOW }
}

fn replace(replacement: &Replacement<'_>) -> Replaced {
    let preview = replacement.preview().unwrap();
    replacement.confirm(preview.hash, &mut |_step| {}).unwrap()
}

/// The journal's content without the fence and the events.
fn content(recovered: Recovered) -> Recovered {
    Recovered { events: Vec::new(), ..facts(recovered) }
}

fn read(dir: &Path) -> Recovered {
    content(Reader::open(dir).unwrap().recovered().unwrap())
}

/// Creates a run, backs it up and commits more. Returns the paths and both states.
fn with_backup(home: &Path) -> (PathBuf, PathBuf, Recovered, Recovered) {
    let (dir, file) = (home.join("run"), home.join("copy.db"));
    let then = content(populate_journal(&dir));
    backup::make(&dir, &file, NOW).unwrap();
    let (mut journal, recovered) = open(&dir);
    for step in 21..=30 {
        persist(&mut journal, step_commit(step, 2, 2, recovered.fence)).unwrap();
    }
    drop(journal);
    let now = read(&dir);
    assert_ne!(then, now);
    (dir, file, then, now)
}

#[test]
fn restored_journal_does_not_repeat_an_open_deletion() {
    let home = home();
    let dir = home.path().join("run");
    let file = home.path().join("copy.db");
    populate_journal(&dir);
    let ledger = r#"{"run_record": {"last_task": 1, "tasks": [{"number": 1, "action": {"delete-slot-data": []},
        "fence": 1, "stage": "queued", "since": 0, "slots": [], "is_cancelled": false}]}}"#;
    let write = ResourceWrite::Ledger(serde_json::from_str(ledger).unwrap());
    open(&dir).0.submit_with(Commit::default(), vec![write]);
    backup::make(&dir, &file, NOW).unwrap();
    let open_tasks = || open(&dir).0.recovered_ledger().run_record.unwrap().open_tasks().count();
    assert_eq!(open_tasks(), 1);
    replace(&replacement(&dir, Source::Backup(file), 0));
    assert_eq!(open_tasks(), 0);
}

/// These are the fences of the journal, the backup and the providers.
#[test]
fn restored_journal_has_a_fence_above_all_known_ones() {
    for (seen, expected) in [(0, 3), (2, 3), (40, 41)] {
        let home = home();
        let (dir, file, then, _now) = with_backup(home.path());
        let old = files(&dir);
        let replaced = replace(&replacement(&dir, Source::Backup(file), seen));
        assert_eq!(replaced.preview.fence, Fence::new(expected));
        assert_eq!(read(&dir), then);
        assert_eq!(verify::journal(&dir).unwrap().integrity, Integrity::Healthy);
        let aside = replaced.aside.unwrap().join("journal.db");
        assert!(
            fs::read(aside).unwrap() == old[&dir.join("journal.db")],
            "the old journal is quarantined unchanged"
        );
        let (_journal, recovered) = open(&dir);
        assert_eq!(recovered.fence, Fence::new(expected + 1));
        assert!(recovered.events.iter().any(|event| event.kind == "restored"));
    }
}

#[test]
fn restore_is_refused_for_a_live_driver_another_run_or_a_changed_state() {
    let home = home();
    let (dir, file, _then, _now) = with_backup(home.path());
    let restore = replacement(&dir, Source::Backup(file.clone()), 0);
    let shown = restore.preview().unwrap();
    let (mut journal, recovered) = open(&dir);
    assert!(matches!(restore.preview(), Err(ReplaceError::Journal(OpenError::Held { .. }))));
    persist(&mut journal, step_commit(31, 2, 2, recovered.fence)).unwrap();
    drop(journal);
    let before = files(home.path());
    let refused = restore.confirm(shown.hash, &mut |_step| {}).unwrap_err();
    assert!(matches!(refused, ReplaceError::Stale { .. }), "{refused:?}");
    let other = Replacement { run: Some(Uuid::from_bytes([8; 16])), ..restore.clone() };
    let refused = other.preview().unwrap_err();
    let is_other =
        |error: &ReplaceError| matches!(error, ReplaceError::Journal(OpenError::OtherRun { .. }));
    assert!(is_other(&refused), "{refused:?}");
    let nothing = Replacement { source: Source::Nothing, ..other.clone() };
    assert!(is_other(&nothing.preview().unwrap_err()));
    let elsewhere = home.path().join("other");
    fs::create_dir(&elsewhere).unwrap();
    fs::write(elsewhere.join("lock"), format!("levelhead {}\n", Uuid::from_bytes([8; 16])))
        .unwrap();
    let foreign = Replacement { dir: &elsewhere, run: None, ..restore.clone() };
    let refused = foreign.preview().unwrap_err();
    assert!(matches!(refused, ReplaceError::Backup(BackupError::OtherRun { .. })), "{refused:?}");
    fs::remove_dir_all(elsewhere).unwrap();
    let elsewhere = home.path().join("copy-2.db");
    fs::write(&elsewhere, &before[&file][..9_000]).unwrap();
    let torn = Replacement { source: Source::Backup(elsewhere.clone()), ..restore };
    let refused = torn.preview().unwrap_err();
    assert!(matches!(refused, ReplaceError::Backup(_)), "{refused:?}");
    fs::remove_file(elsewhere).unwrap();
    assert!(files(home.path()) == before);
}

#[test]
fn backup_restores_into_an_empty_directory() {
    let home = home();
    let (_dir, file, then, _now) = with_backup(home.path());
    let fresh_dir = home.path().join("fresh");
    let replaced =
        replace(&Replacement { run: None, ..replacement(&fresh_dir, Source::Backup(file), 0) });
    assert_eq!((replaced.aside, replaced.preview.present), (None, None));
    assert_eq!(read(&fresh_dir), then);
    open(&fresh_dir);
}

#[test]
fn damaged_journal_is_quarantined_with_its_wal() {
    let home = home();
    let dir = home.path().join("run");
    populate_journal(&dir);
    let journal = dir.join("journal.db");
    fs::write(&journal, b"this is a letter".repeat(900)).unwrap();
    fs::write(dir.join("journal.db-wal"), b"and this is another").unwrap();
    let replaced = replace(&replacement(&dir, Source::Nothing, 6));
    assert_eq!(replaced.preview.present, Some(Integrity::Unrecoverable));
    let aside = replaced.aside.unwrap();
    assert!(fs::read(aside.join("journal.db")).unwrap() == b"this is a letter".repeat(900));
    assert!(fs::read(aside.join("journal.db-wal")).unwrap() == b"and this is another");
    let (_journal, recovered) = open(&dir);
    assert_eq!(recovered.fence, Fence::new(8));
    assert!(recovered.shape.is_none() && recovered.records.is_empty());
}

/// The child process of the next test. It restores a backup and is killed before a given step.
#[test]
fn child_that_is_killed_while_it_restores() {
    let Some(home) = env::var_os(CHILD_DIR) else { return };
    let killed_before: u32 = env::var(CHILD_STEP).unwrap().parse().unwrap();
    let home = Path::new(&home);
    let dir = home.join("run");
    let restore = replacement(&dir, Source::Backup(home.join("copy.db")), 0);
    let hash = restore.preview().unwrap().hash;
    let mut steps = 0;
    restore
        .confirm(hash, &mut |_step| {
            if steps == killed_before {
                kill_process(getpid(), Signal::KILL).unwrap();
            }
            steps += 1;
        })
        .unwrap();
}

/// Readers and the next driver agree, with or without a WAL. Once the new journal is visible, it
/// stays.
#[test]
fn killed_restore_leaves_the_old_or_the_new_journal() {
    for with_log in [false, true] {
        let (mut is_new, mut step) = (false, 0);
        loop {
            let home = home();
            let (dir, _file, then, now) = with_backup(home.path());
            let mut before = now;
            if with_log {
                // A killed driver leaves its last commits in the WAL.
                let (mut journal, recovered) = open(&dir);
                persist(&mut journal, step_commit(31, 2, 3, recovered.fence)).unwrap();
                let left = files(&dir);
                before = read(&dir);
                drop(journal);
                for (path, bytes) in left {
                    fs::write(path, bytes).unwrap();
                }
                assert_eq!(read(&dir), before);
            }
            let killed = Command::new(env::current_exe().unwrap())
                .args(["--exact", "maintenance::restore::child_that_is_killed_while_it_restores"])
                .env(CHILD_DIR, home.path())
                .env(CHILD_STEP, step.to_string())
                .output()
                .unwrap()
                .status;
            let found = read(&dir);
            assert!(found == then || found == before, "killed before step {step}");
            assert!(
                !is_new || found == then,
                "the new journal stays once it is visible, step {step}"
            );
            is_new = found == then;
            let (journal, recovered) = open(&dir);
            assert_eq!(
                content(recovered.clone()),
                found,
                "a driver sees what a reader saw, step {step}"
            );
            assert!(recovered.fence > Fence::new(2));
            drop(journal);
            assert!(!dir.join("journal.db.next").exists());
            assert_eq!(verify::journal(&dir).unwrap().integrity, Integrity::Healthy);
            if is_new {
                let aside = fs::read_dir(dir.join("quarantine")).unwrap().count();
                assert_eq!(
                    aside, 1,
                    "the old journal and its WAL are quarantined together, step {step}"
                );
            }
            if killed.success() {
                assert!(is_new && step > 8, "{step} steps");
                break;
            }
            assert_eq!(killed.signal(), Some(9));
            step += 1;
        }
    }
}

#[test]
fn restored_journal_accepts_commits() {
    let home = home();
    let (dir, file, _then, _now) = with_backup(home.path());
    replace(&replacement(&dir, Source::Backup(file), 0));
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, step_commit(21, 2, 1, recovered.fence)).unwrap();
    assert!(
        persist(&mut journal, first_commit()).is_err(),
        "a plan used before the backup cannot be used again"
    );
}
