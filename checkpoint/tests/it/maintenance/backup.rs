//! A backup is a private, consistent, self-verifying file, and never overwrites another file.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use checkpoint::{
    sqlite::maintenance::{PartError, backup, backup::BackupError, finding::Integrity, verify},
    store::OpenError,
};
use reconciler_core::time::Timestamp;
use rusqlite::Connection;

use crate::support::builders::{
    files, first_commit, home, open, persist, populate_journal, step_commit,
};

const NOW: Timestamp = Timestamp::from_millis(1_796_000_000_000);

#[test]
fn backup_of_a_live_journal_has_all_acknowledged_commits() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    for step in 1..=10 {
        persist(&mut journal, step_commit(step, 1, 0, recovered.fence)).unwrap();
        let target = home.path().join(format!("{step}.db"));
        let manifest = backup::make(&dir, &target, NOW).unwrap();
        assert_eq!((manifest.rows["step"], manifest.fence), (step, recovered.fence));
        assert_eq!(fs::metadata(&target).unwrap().permissions().mode() & 0o777, 0o600);
        let report = verify::backup(&target).unwrap();
        assert_eq!(report.integrity, Integrity::Healthy, "{report:?}");
    }
    drop(journal);
    let left: Vec<_> = files(home.path()).into_keys().collect();
    let names = "ten backups, the journal, its lock and the one of the open operation";
    assert_eq!(left.len(), 13, "{names}: {left:?}");
}

/// A failed backup leaves no partial file.
#[test]
fn backup_overwrites_nothing() {
    let home = home();
    let dir = home.path().join("run");
    populate_journal(&dir);
    let target = home.path().join("copy.db");
    fs::write(&target, "a letter").unwrap();
    let before = files(home.path());
    let refused = backup::make(&dir, &target, NOW).unwrap_err();
    assert!(matches!(refused, BackupError::File(PartError::Exists(_))), "{refused:?}");
    std::os::unix::fs::symlink(home.path().join("elsewhere"), home.path().join("link.db")).unwrap();
    assert!(backup::make(&dir, &home.path().join("link.db"), NOW).is_err());
    assert!(backup::make(&dir, &home.path().join("no/such/place.db"), NOW).is_err());
    fs::remove_file(home.path().join("link.db")).unwrap();
    assert!(files(home.path()) == before);
}

/// Its backup could be mistaken for a good one.
#[test]
fn unrecoverable_journal_is_not_backed_up() {
    let home = home();
    let dir = home.path().join("run");
    populate_journal(&dir);
    let db = Connection::open(dir.join("journal.db")).unwrap();
    db.execute("UPDATE shape SET shape = x'7b7d'", []).unwrap();
    drop(db);
    let refused = backup::make(&dir, &home.path().join("copy.db"), NOW).unwrap_err();
    assert!(matches!(refused, BackupError::Unsound(_)), "{refused:?}");
    assert!(!home.path().join("copy.db").exists());
}

#[test]
fn modified_or_truncated_backup_is_detected() {
    let home = home();
    let dir = home.path().join("run");
    populate_journal(&dir);
    let target = home.path().join("copy.db");
    backup::make(&dir, &target, NOW).unwrap();
    let whole = fs::read(&target).unwrap();
    let unrecoverable = |path: &Path| {
        verify::backup(path).is_ok_and(|report| report.integrity == Integrity::Unrecoverable)
    };
    let db = Connection::open(&target).unwrap();
    db.execute("UPDATE event SET count = count + 1 WHERE seq = 1", []).unwrap();
    drop(db);
    assert!(unrecoverable(&target));
    fs::write(&target, &whole[..whole.len() - 4_096]).unwrap();
    assert!(unrecoverable(&target));
    fs::write(&target, &whole).unwrap();
    assert!(!unrecoverable(&target));
    let db = Connection::open(&target).unwrap();
    db.pragma_update(None, "user_version", 99).unwrap();
    drop(db);
    assert!(matches!(verify::backup(&target), Err(OpenError::NewerSchema { found: 99, .. })));
}

/// That would bring back an old fence. The error says how to restore it.
#[test]
fn backup_cannot_be_opened_as_a_journal() {
    let home = home();
    let dir = home.path().join("run");
    populate_journal(&dir);
    let target = home.path().join("copy.db");
    backup::make(&dir, &target, NOW).unwrap();
    fs::copy(&target, dir.join("journal.db")).unwrap();
    let refused = checkpoint::sqlite::reader::Reader::open(&dir).err().unwrap();
    assert!(refused.to_string().contains("journal restore"), "{refused}");
}
