//! The records of volumes, networks and services, in the journal file and in maintenance.

use std::sync::Arc;

use checkpoint::{
    sqlite::{
        Journal,
        maintenance::{
            backup,
            finding::Integrity,
            inspect,
            restore::{Replacement, Source},
            verify,
        },
        reader::Reader,
    },
    store::{Commit, ResourceStore, ResourceWrite, StoreError},
};
use reconciler_core::{
    cost::Ledger,
    id::Fence,
    resource::{ResourceAction, ResourceFact, ResourceRecord},
    time::Timestamp,
};
use rusqlite::Connection;

use crate::support::builders::{RUN, begun, first_commit, home, open, populate_journal};

fn names(records: &[ResourceRecord]) -> Vec<&str> {
    records.iter().map(|record| record.id.name.as_str()).collect()
}

/// Stores the records `a` and `c`.
fn store_two(mut journal: Journal) {
    journal.submit_with(Commit::default(), ["a", "c"].map(begun).map(ResourceWrite::Put).into());
    journal.wait().unwrap().result.unwrap();
}

#[test]
fn fenced_driver_writes_no_resource_and_gets_no_intent() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _) = open(&dir);
    let db = Connection::open(dir.join("journal.db")).unwrap();
    db.execute("UPDATE owner SET fence = fence + 1", []).unwrap();
    journal.submit_with(first_commit(), vec![ResourceWrite::Begin(begun("a"))]);
    assert!(matches!(journal.wait().unwrap().result, Err(StoreError::Fenced { .. })));
    assert!(journal.take_durable().is_empty());
    let rows: i64 = db.query_row("SELECT count(*) FROM resource", [], |row| row.get(0)).unwrap();
    assert_eq!(rows, 0);
}

#[test]
fn the_ledger_is_backed_up_and_verified() {
    let json = r#"{"at": 5, "groups": {"web": {"per_hour": 7, "spent": 9, "carry": 1}}}"#;
    let ledger: Ledger = serde_json::from_str(json).unwrap();
    let write = || vec![ResourceWrite::Ledger(Arc::new(ledger.clone()))];
    let home = home();
    let (dir, copy) = (home.path().join("run"), home.path().join("copy.db"));
    open(&dir).0.submit_with(Commit::default(), write());
    assert_eq!(open(&dir).0.recovered_ledger(), ledger);
    assert_eq!(backup::make(&dir, &copy, Timestamp::ZERO).unwrap().rows["ledger"], 1);
    let db = Connection::open(dir.join("journal.db")).unwrap();
    db.execute("UPDATE ledger SET sum = sum + 1", []).unwrap();
    drop(db);
    let report = verify::journal(&dir).unwrap();
    assert_eq!((report.integrity, report.findings[0].place), (Integrity::Degraded, "ledger"));
    assert_eq!(open(&dir).0.recovered_ledger(), Ledger::default());

    let (source, seen, now) = (Source::Backup(copy), Fence::new(0), Timestamp::ZERO);
    let restore = Replacement { dir: &dir, source, run: Some(RUN), seen, now };
    restore.confirm(restore.preview().unwrap().hash, &mut |_step| {}).unwrap();
    assert_eq!(Reader::open(&dir).unwrap().ledger().unwrap(), ledger);
}

#[test]
fn resources_are_backed_up_exported_verified_and_restored() {
    let home = home();
    let (dir, copy) = (home.path().join("run"), home.path().join("copy.db"));
    store_two(open(&dir).0);
    assert_eq!(backup::make(&dir, &copy, Timestamp::ZERO).unwrap().rows["resource"], 2);
    let mut exported = Vec::new();
    let keep = |row: serde_json::Value| {
        exported.extend((row["table"] == "resource").then(|| row["record"]["id"].clone()));
        true
    };
    inspect::export(&dir, keep).unwrap();
    assert_eq!(exported, ["volume.a", "volume.c"]);

    let db = Connection::open(dir.join("journal.db")).unwrap();
    db.execute("UPDATE resource SET sum = sum + 1 WHERE id = 'volume.a'", []).unwrap();
    drop(db);
    let report = verify::journal(&dir).unwrap();
    let found: Vec<_> = report.findings.iter().map(|it| (it.place, it.key.as_str())).collect();
    assert_eq!((report.integrity, found), (Integrity::Degraded, vec![("resource", "volume.a")]));
    assert_eq!(names(&open(&dir).0.recovered_resources()), ["c"]);

    let (source, seen, now) = (Source::Backup(copy), Fence::new(0), Timestamp::ZERO);
    let restore = Replacement { dir: &dir, source, run: Some(RUN), seen, now };
    restore.confirm(restore.preview().unwrap().hash, &mut |_step| {}).unwrap();
    assert_eq!(names(&open(&dir).0.recovered_resources()), ["a", "c"]);
}

#[test]
fn restored_journal_deletes_no_volume_that_its_backup_was_about_to_delete() {
    let home = home();
    let (dir, copy) = (home.path().join("run"), home.path().join("copy.db"));
    let mut doomed = ResourceRecord::clone(&begun("a"));
    doomed.apply(ResourceFact::Deletion(Some(ResourceAction::Remove)), Timestamp::ZERO);
    open(&dir).0.submit_with(Commit::default(), vec![ResourceWrite::Put(Arc::new(doomed.clone()))]);
    assert_eq!(open(&dir).0.recovered_resources(), [doomed]);
    backup::make(&dir, &copy, Timestamp::ZERO).unwrap();

    let (source, seen, now) = (Source::Backup(copy), Fence::new(0), Timestamp::ZERO);
    let restore = Replacement { dir: &dir, source, run: Some(RUN), seen, now };
    restore.confirm(restore.preview().unwrap().hash, &mut |_step| {}).unwrap();
    assert_eq!(open(&dir).0.recovered_resources(), [ResourceRecord::clone(&begun("a"))]);
}

#[test]
fn journal_of_schema_8_is_read_as_it_is_and_migrated_by_a_driver() {
    let home = home();
    let dir = home.path().join("run");
    let before = populate_journal(&dir);
    let sql = "DROP TABLE resource; DROP TABLE ledger; \
         DELETE FROM migration WHERE version > 8; PRAGMA user_version = 8";
    Connection::open(dir.join("journal.db")).unwrap().execute_batch(sql).unwrap();
    let schema = || {
        let report = verify::journal(&dir).unwrap();
        assert_eq!(report.integrity, Integrity::Healthy, "{report:?}");
        report.manifest.unwrap().schema
    };

    let (recovered, resources) = Reader::open(&dir).unwrap().recovered_with_resources().unwrap();
    assert_eq!((recovered.records, resources), (before.records, Vec::new()));
    inspect::export(&dir, |_row| true).unwrap();
    let manifest = backup::make(&dir, &home.path().join("copy.db"), Timestamp::ZERO).unwrap();
    assert_eq!((manifest.schema, schema()), (8, 8));

    store_two(open(&dir).0);
    assert_eq!(schema(), 10);

    let backups: Vec<_> = std::fs::read_dir(dir.join("backups")).unwrap().collect();
    let [Ok(kept)] = &backups[..] else { panic!("{backups:?}") };
    assert_eq!(verify::backup(&kept.path()).unwrap().manifest.unwrap().schema, 8);
}
