//! A damaged, foreign or newer journal is refused and left unchanged.

use std::{fs, path::Path};

use checkpoint::{
    sqlite::{
        Journal,
        maintenance::{
            backup,
            finding::Integrity,
            inspect,
            inspect::{Kind, Which},
            verify,
        },
        reader::Reader,
    },
    store::OpenError,
};
use reconciler_core::time::Timestamp;
use rusqlite::Connection;

use crate::support::builders::{claim, first_commit, home, open, persist, step_commit};

/// Creates a non-empty journal and closes it.
fn create_journal(dir: &Path) {
    let (mut journal, recovered) = open(dir);
    persist(&mut journal, first_commit()).unwrap();
    persist(&mut journal, step_commit(1, 1, 0, recovered.fence)).unwrap();
}

/// Asserts that both a driver and a reader refuse the journal, and that the file is unchanged.
fn check(dir: &Path, expect: impl Fn(&OpenError) -> bool) {
    let path = dir.join("journal.db");
    let before = fs::read(&path).unwrap();
    let refused = Journal::open(dir, &claim(), Box::new(|| {})).err().unwrap();
    assert!(expect(&refused), "{refused:?}");
    let refused = Reader::open(dir).and_then(|mut reader| reader.recovered()).err().unwrap();
    assert!(expect(&refused), "{refused:?}");
    assert!(fs::read(&path).unwrap() == before, "the file was changed");
}

fn is_damaged(error: &OpenError) -> bool {
    matches!(error, OpenError::Damaged { .. })
}

#[test]
fn garbage_file_is_refused_and_kept() {
    let home = home();
    fs::write(home.path().join("journal.db"), "this is a letter, not a database".repeat(300))
        .unwrap();
    check(home.path(), is_damaged);
}

#[test]
fn corrupt_page_is_damage() {
    let home = home();
    let dir = home.path().join("run");
    create_journal(&dir);
    let path = dir.join("journal.db");
    let mut bytes = fs::read(&path).unwrap();
    bytes[4_096..].fill(0x5a);
    fs::write(&path, bytes).unwrap();
    check(&dir, is_damaged);
}

#[test]
fn lost_journal_is_not_mistaken_for_a_new_run() {
    for (why, lose) in [
        ("it is missing", (|path| fs::remove_file(path).unwrap()) as fn(&Path)),
        ("it is empty", |path| fs::write(path, b"").unwrap()),
    ] {
        let home = home();
        let dir = home.path().join("run");
        create_journal(&dir);
        lose(&dir.join("journal.db"));
        let expected = format!("{why}, although this directory had a journal");
        let left = || fs::read(dir.join("journal.db")).ok();
        let before = left();
        for asked in 0..2 {
            let report = verify::journal(&dir).unwrap();
            assert_eq!(report.integrity, Integrity::Unrecoverable);
            assert!(report.findings[0].what.as_str().contains(&expected), "{report:?}");
            let refusals = [
                Journal::open(&dir, &claim(), Box::new(|| {})).err().unwrap(),
                Reader::open(&dir).err().unwrap(),
                inspect::rows(&dir, &Which::Newest(Kind::Events, 1)).unwrap_err(),
            ];
            for refused in refusals {
                assert!(is_damaged(&refused), "{refused:?}, asked {asked}");
                assert!(refused.to_string().contains(&expected), "{refused}");
            }
            let copy = backup::make(&dir, &home.path().join("copy.db"), Timestamp::default());
            assert!(copy.unwrap_err().to_string().contains(&expected));
            assert_eq!(left(), before, "the directory is unchanged");
        }
        // Without the lock file as well, this is a new run.
        fs::remove_file(dir.join("lock")).unwrap();
        assert!(matches!(Reader::open(&dir), Err(OpenError::Missing { .. })));
    }
}

#[test]
fn foreign_database_is_refused() {
    let home = home();
    let db = Connection::open(home.path().join("journal.db")).unwrap();
    db.execute_batch("CREATE TABLE songs (title TEXT)").unwrap();
    drop(db);
    let refused = Reader::open(home.path()).err().unwrap();
    assert!(is_damaged(&refused), "{refused:?}");
    let refused = Journal::open(home.path(), &claim(), Box::new(|| {})).err().unwrap();
    assert!(is_damaged(&refused), "{refused:?}");
    let db = Connection::open(home.path().join("journal.db")).unwrap();
    let tables: i64 =
        db.query_row("SELECT count(*) FROM sqlite_schema", [], |row| row.get(0)).unwrap();
    assert_eq!(tables, 1);
}

#[test]
fn newer_schema_is_refused() {
    let home = home();
    let dir = home.path().join("run");
    create_journal(&dir);
    let db = Connection::open(dir.join("journal.db")).unwrap();
    db.pragma_update(None, "user_version", 99).unwrap();
    db.execute("INSERT INTO migration VALUES (99, 'from the future')", []).unwrap();
    drop(db);
    check(&dir, |error| matches!(error, OpenError::NewerSchema { found: 99, .. }));
}

#[test]
fn changed_migration_history_is_refused() {
    let home = home();
    let dir = home.path().join("run");
    create_journal(&dir);
    let db = Connection::open(dir.join("journal.db")).unwrap();
    db.execute("UPDATE migration SET digest = 'other' WHERE version = 1", []).unwrap();
    drop(db);
    check(&dir, is_damaged);
}

#[test]
fn unreadable_shape_is_damage() {
    let home = home();
    let dir = home.path().join("run");
    create_journal(&dir);
    let db = Connection::open(dir.join("journal.db")).unwrap();
    db.execute("UPDATE shape SET shape = x'7b7d'", []).unwrap();
    drop(db);
    let refused = Journal::open(&dir, &claim(), Box::new(|| {})).err().unwrap();
    assert!(is_damaged(&refused), "{refused:?}");
}
