//! The three integrity classes and the faults that lead to each. Verification never writes.

use std::{fs, path::Path};

use checkpoint::{
    model::{
        operation::{OperationStatus, OperationWrite, Outcome},
        recovered::Recovered,
        step::StepWrite,
    },
    sqlite::{
        Journal,
        maintenance::{finding::Integrity, verify, verify::Report},
        reader::Reader,
    },
    store::{Commit, OpenError},
};
use reconciler_core::{
    checkpoint::StepMark,
    id::{OperationId, StepId},
    time::Timestamp,
};
use rusqlite::Connection;

use crate::support::builders::{
    claim, facts, files, first_commit, home, open, persist, populate_journal, step_commit,
};

/// Runs the SQL in `damage` on a journal and verifies it. Asserts that verification changed no
/// byte.
fn verify_after(damage: &str) -> (Report, bool) {
    let home = home();
    let dir = home.path().join("run");
    populate_journal(&dir);
    let db = Connection::open(dir.join("journal.db")).unwrap();
    db.execute_batch(damage).unwrap();
    drop(db);
    let before = files(&dir);
    let report = verify::journal(&dir).unwrap();
    assert_eq!(files(&dir).keys().collect::<Vec<_>>(), before.keys().collect::<Vec<_>>());
    assert!(files(&dir) == before, "verification writes nothing");
    (report, Journal::open(&dir, &claim(), Box::new(|| {})).is_ok())
}

#[test]
fn intact_journal_is_healthy() {
    let (report, opens) = verify_after("SELECT 1");
    assert_eq!((report.integrity, opens), (Integrity::Healthy, true), "{report:?}");
    let manifest = report.manifest.unwrap();
    assert_eq!((manifest.fence.get(), manifest.generation.get()), (1, 1));
    assert_eq!(manifest.rows["step"], 20);
}

/// Such a row is history, or can be recovered from the providers. A driver still starts.
#[test]
fn bad_nonessential_row_degrades_the_journal() {
    for (damage, table, key) in [
        ("UPDATE record SET record = x'7b7d' WHERE slot = 'web-1'", "record", "web-1"),
        (
            "UPDATE record SET record = CAST(replace(CAST(record AS TEXT), '1', '2') AS BLOB) WHERE slot = 'web-1'",
            "record",
            "web-1",
        ),
        ("UPDATE step SET checkpoint = 'half-done:web-1' WHERE id = 7", "step", "7"),
        ("UPDATE step SET kind = 'StartBootstrap' WHERE id = 7", "step", "7"),
        ("UPDATE step SET operation = 99 WHERE id = 7", "step", "7"),
        ("UPDATE operation SET checkpoint = 'dreaming' WHERE id = 1", "operation", "1"),
        ("UPDATE operation SET closed_at = 9 WHERE id = 1", "operation", "1"),
    ] {
        let (report, opens) = verify_after(damage);
        assert_eq!((report.integrity, opens), (Integrity::Degraded, true), "{damage}: {report:?}");
        assert!(
            report.findings.iter().all(|found| (found.place, found.key.as_str()) == (table, key)),
            "{damage}: {report:?}"
        );
    }
}

#[test]
fn bad_owner_shape_or_used_plan_is_unrecoverable() {
    for (damage, table) in [
        ("UPDATE owner SET fence = 0", "owner"),
        ("UPDATE shape SET shape = x'7b7d'", "shape"),
        ("UPDATE used_plan SET serial = 7", "used_plan"),
        ("UPDATE migration SET digest = 'other' WHERE version = 2", "pages"),
        ("DROP INDEX operation_open", "schema"),
        ("CREATE TABLE songs (title TEXT)", "schema"),
    ] {
        let (report, _opens) = verify_after(damage);
        assert_eq!(report.integrity, Integrity::Unrecoverable, "{damage}: {report:?}");
        assert!(report.findings.iter().any(|found| found.place == table), "{damage}: {report:?}");
    }
    // A lowered fence is detected from the rows written under it, even without a checksum.
    let (report, _opens) = verify_after("UPDATE owner SET fence = 0, sum = NULL");
    assert_eq!(report.integrity, Integrity::Unrecoverable);
    assert!(report.findings[0].what.as_str().contains("higher fence"), "{report:?}");
}

#[test]
fn verification_of_a_live_journal_sees_a_consistent_snapshot() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    for step in 1..=20 {
        persist(&mut journal, step_commit(step, 1, 0, recovered.fence)).unwrap();
        let report = verify::journal(&dir).unwrap();
        assert_eq!(report.integrity, Integrity::Healthy, "{report:?}");
        assert_eq!(report.manifest.unwrap().rows["step"], step);
    }
}

#[test]
fn refusal_leaves_the_directory_unchanged() {
    let refused = |dir: &Path| {
        let before = files(dir);
        let driver = Journal::open(dir, &claim(), Box::new(|| {})).err().unwrap();
        assert!(matches!(driver, OpenError::Damaged { .. }), "{driver:?}");
        let reader =
            checkpoint::sqlite::reader::Reader::open(dir).and_then(|mut reader| reader.recovered());
        let reader = reader.err().unwrap();
        assert!(
            matches!(reader, OpenError::Damaged { .. } | OpenError::Missing { .. }),
            "{reader:?}"
        );
        assert_eq!(files(dir).keys().collect::<Vec<_>>(), before.keys().collect::<Vec<_>>());
        assert!(files(dir) == before);
    };
    let home = home();
    let dir = home.path().join("log");
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    persist(&mut journal, step_commit(1, 1, 0, recovered.fence)).unwrap();
    // As after a power cut: the commits are in the WAL, and the database file is torn.
    let copy = home.path().join("copy");
    fs::create_dir(&copy).unwrap();
    for (path, bytes) in files(&dir) {
        fs::write(copy.join(path.file_name().unwrap()), bytes).unwrap();
    }
    drop(journal);
    let mut bytes = fs::read(copy.join("journal.db")).unwrap();
    bytes[..100].fill(0x5a);
    fs::write(copy.join("journal.db"), bytes).unwrap();
    assert!(fs::metadata(copy.join("journal.db-wal")).unwrap().len() > 0);
    // The WAL has a good first page, so the database is read through it.
    for damage in [Some(0x00), None] {
        if let Some(byte) = damage {
            let mut log = fs::read(copy.join("journal.db-wal")).unwrap();
            log[..32].fill(byte);
            fs::write(copy.join("journal.db-wal"), log).unwrap();
        } else {
            fs::remove_file(copy.join("journal.db-wal")).unwrap();
        }
        refused(&copy);
    }
    // A bad shape, which is detected only after the whole file has been read.
    let db = Connection::open(dir.join("journal.db")).unwrap();
    db.execute("UPDATE shape SET shape = x'7b7d'", []).unwrap();
    drop(db);
    refused(&dir);
    // A journal that existed and is now missing.
    fs::remove_file(dir.join("journal.db")).unwrap();
    refused(&dir);
}

/// Converts the journal to the schema that had no checksums.
fn downgrade(dir: &Path) {
    let path = dir.join("journal.db");
    let new = dir.join("new.db");
    fs::rename(&path, &new).unwrap();
    let db = Connection::open(&path).unwrap();
    let migrations = [
        include_str!("../../../sqlite/src/schema/0001_journal.sql"),
        include_str!("../../../sqlite/src/schema/0002_rollout.sql"),
    ];
    db.pragma_update(None, "application_id", 0x4c76_4864).unwrap();
    db.execute_batch("CREATE TABLE migration (\n    version INTEGER PRIMARY KEY,\n    digest TEXT NOT NULL\n) STRICT")
        .unwrap();
    for sql in migrations {
        db.execute_batch(sql).unwrap();
    }
    db.execute("ATTACH ?1 AS new", [new.to_str().unwrap()]).unwrap();
    let copied = "INSERT INTO migration SELECT * FROM new.migration WHERE version < 3;
        INSERT INTO owner SELECT only_row, run, name, pid, started_at, host, fence FROM new.owner;
        INSERT INTO shape SELECT generation, shape, source, who, plan, file_digest, at FROM new.shape;
        INSERT INTO used_plan SELECT hash, serial, at FROM new.used_plan;
        INSERT INTO operation SELECT id, node_group, plan, fence, status, checkpoint, superseded_by, goals,
            opened_at, updated_at, closed_at FROM new.operation;
        INSERT INTO step SELECT id, operation, slot, ordinal, attempt, provider, kind, idem, fence, timeout,
            command, checkpoint, NULL, result, started_at, finished_at
            FROM new.step;
        INSERT INTO record SELECT slot, record FROM new.record;
        INSERT INTO event SELECT * FROM new.event;
        INSERT INTO pass SELECT * FROM new.pass";
    db.execute_batch(copied).unwrap();
    db.pragma_update(None, "user_version", 2).unwrap();
    drop(db);
    fs::remove_file(new).unwrap();
}

/// Only a driver migrates it. Verification refuses it until then.
#[test]
fn older_journal_is_migrated_without_loss() {
    let home = home();
    let dir = home.path().join("run");
    let mut before = populate_journal(&dir);
    // That schema stored inverses but not compensations.
    for open in &mut before.open_operations {
        open.row.compensation = None;
    }
    downgrade(&dir);
    assert!(matches!(verify::journal(&dir), Err(OpenError::OlderSchema { found: 2, .. })));
    let (journal, recovered) = open(&dir);
    // That schema had no leases. The driver took them when it opened the journal.
    let before = Recovered { leases: Vec::new(), ..before };
    assert_eq!(facts(recovered), facts(before));
    drop(journal);
    let report = verify::journal(&dir).unwrap();
    assert_eq!(report.integrity, Integrity::Healthy, "{report:?}");
}

/// An unreadable operation is shown as stored, and can be closed by id or with its group.
#[test]
fn journal_is_healthy_again_after_a_bad_operation_is_closed() {
    let long = "x".repeat(300);
    for damage in [
        "UPDATE operation SET checkpoint = 'dreaming' WHERE id = 2".to_owned(),
        "UPDATE operation SET checkpoint = '' WHERE id = 2".to_owned(),
        format!("UPDATE operation SET checkpoint = '{long}' WHERE id = 2"),
        "UPDATE operation SET direction = 'sideways' WHERE id = 2".to_owned(),
        "UPDATE operation SET rollback_plan = 'none' WHERE id = 2".to_owned(),
        "UPDATE operation SET sum = sum + 1 WHERE id = 2".to_owned(),
        "UPDATE operation SET status = 'dreaming' WHERE id = 2".to_owned(),
        "UPDATE step SET checkpoint = 'half-done:web-1' WHERE operation = 2".to_owned(),
        "UPDATE step SET direction = 'sideways' WHERE operation = 2".to_owned(),
        "UPDATE step SET inverse = 'Undo' WHERE operation = 2".to_owned(),
    ] {
        for by_number in [true, false] {
            let home = home();
            let dir = home.path().join("run");
            populate_journal(&dir);
            let (mut journal, recovered) = open(&dir);
            persist(&mut journal, step_commit(21, 2, 0, recovered.fence)).unwrap();
            drop(journal);
            let db = Connection::open(dir.join("journal.db")).unwrap();
            assert!(db.execute(&damage, []).unwrap() > 0, "{damage}");
            drop(db);
            let id = OperationId::new(2);
            let reader = Reader::open(&dir).unwrap();
            let bad = reader.unreadable(id).unwrap();
            assert!(bad.iter().all(|bad| bad.operation == Some(id)), "{damage}: {bad:?}");
            let current = reader.raw_operation(id).unwrap();
            assert!(current.contains(&("node_group", "web".into())), "{damage}: {current:?}");
            drop(reader);
            let (mut journal, _) = open(&dir);
            let write = if by_number {
                OperationWrite::Break { id }
            } else {
                OperationWrite::Abandon { group: "web".parse().unwrap() }
            };
            persist(&mut journal, Commit { operations: vec![write], ..Commit::default() }).unwrap();
            drop(journal);
            let row = Reader::open(&dir).unwrap().operation(id).unwrap().expect(&damage).row;
            assert_eq!(row.status, OperationStatus::Closed(Outcome::Interrupted), "{damage}");
            row.checkpoint.expect(&damage);
            let report = verify::journal(&dir).unwrap();
            assert_eq!(report.integrity, Integrity::Healthy, "{damage}: {report:?}");
            let other = Reader::open(&dir).unwrap().operation(OperationId::new(1)).unwrap();
            assert_eq!(other.unwrap().row.closed_at.is_none(), by_number, "{damage}");
        }
    }
}

/// A reset connection makes a step ambiguous, and the same pass leaves its node behind.
#[test]
fn step_that_ends_twice_stays_finished_and_the_journal_healthy() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    persist(&mut journal, step_commit(1, 1, 0, recovered.fence)).unwrap();
    let end = |finished_at| StepWrite {
        step: StepId::new(1),
        mark: StepMark::AmbiguousEffect,
        failure: None,
        result: "connection reset".into(),
        finished_at,
    };
    let steps = vec![end(Some(Timestamp::from_millis(2))), end(None)];
    persist(&mut journal, Commit { steps, ..Commit::default() }).unwrap();
    drop(journal);
    let db = || Connection::open(dir.join("journal.db")).unwrap();
    let has_open_step = || {
        db().prepare("SELECT 1 FROM step WHERE finished_at IS NULL").unwrap().exists([]).unwrap()
    };
    assert!(!has_open_step());

    // This is the row as earlier releases left it.
    db().execute("UPDATE step SET finished_at = NULL", []).unwrap();
    assert_eq!(verify::journal(&dir).unwrap().integrity, Integrity::Healthy);
    drop(open(&dir));
    assert!(!has_open_step());
}
