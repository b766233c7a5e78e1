//! The row of the run's record, and the copy that release 0.1.4 reads from the row of the spend.

use std::{path::Path, sync::Arc};

use checkpoint::{
    sqlite::{
        maintenance::{finding::Integrity, verify},
        reader::Reader,
    },
    store::{Commit, ResourceStore, ResourceWrite},
};
use reconciler_core::cost::Ledger;
use rusqlite::{Connection, OptionalExtension as _, params};
use serde_json::{Value, json};

use crate::support::builders::{home, open};

/// A spend as of `at`, with a record that has counted `tasks`.
fn ledger(at: u64, tasks: u64) -> Ledger {
    serde_json::from_value(json!({"at": at, "run_record": {"last_task": tasks}})).unwrap()
}

fn store(dir: &Path, ledger: Ledger) {
    let write = ResourceWrite::Ledger(Arc::new(ledger));
    open(dir).0.submit_with(Commit::default(), vec![write]);
}

/// Writes only the row of the spend, with the record in it.
fn store_as_0_1_4(dir: &Path, ledger: &Ledger) {
    let json = serde_json::to_vec(ledger).unwrap();
    let sum = checksum(&[b"spend", &json]);
    let sql = "INSERT OR REPLACE INTO ledger VALUES ('spend', ?1, ?2)";
    database(dir).execute(sql, params![json, sum]).unwrap();
}

/// The checksum of a row, as the releases compute it.
fn checksum(parts: &[&[u8]]) -> i64 {
    const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;
    let mut state = SPREAD;
    for part in parts {
        let words = part
            .chunks(8)
            .map(|bytes| bytes.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)));
        for word in words.chain([part.len() as u64]) {
            state = (state.rotate_left(23) ^ word).wrapping_mul(SPREAD);
        }
    }
    (state ^ (state >> 32)).cast_signed()
}

pub(super) fn database(dir: &Path) -> Connection {
    Connection::open(dir.join("journal.db")).unwrap()
}

fn row(dir: &Path, id: &str) -> Option<Value> {
    let sql = "SELECT record FROM ledger WHERE id = ?1";
    let json: Option<Vec<u8>> =
        database(dir).query_row(sql, [id], |row| row.get(0)).optional().unwrap();
    json.map(|json| serde_json::from_slice(&json).unwrap())
}

fn damage(dir: &Path, id: &str) {
    database(dir).execute("UPDATE ledger SET sum = sum + 1 WHERE id = ?1", [id]).unwrap();
}

#[test]
fn record_has_its_own_row_and_a_copy_for_release_0_1_4() {
    let home = home();
    let dir = home.path().join("run");
    store(&dir, ledger(5, 1));
    store(&dir, ledger(6, 2));

    assert_eq!(row(&dir, "~run").unwrap()["last_task"], 2);
    assert_eq!(row(&dir, "spend").unwrap()["at"], 6);
    assert_eq!(row(&dir, "spend").unwrap()["run_record"]["last_task"], 2);
    assert_eq!(Reader::open(&dir).unwrap().ledger().unwrap(), ledger(6, 2));
    assert_eq!(open(&dir).0.recovered_ledger(), ledger(6, 2));
}

#[test]
fn emptied_record_does_not_come_back() {
    let home = home();
    let dir = home.path().join("run");
    store(&dir, ledger(5, 1));
    store(&dir, Ledger::default());

    assert_eq!(open(&dir).0.recovered_ledger(), Ledger::default());
}

#[test]
fn damage_to_the_spend_leaves_the_record() {
    let home = home();
    let dir = home.path().join("run");
    store(&dir, ledger(5, 1));
    damage(&dir, "spend");

    assert_eq!(open(&dir).0.recovered_ledger(), ledger(0, 1));
}

#[test]
fn damage_to_the_record_is_found_and_repaired_from_the_copy() {
    let home = home();
    let dir = home.path().join("run");
    store(&dir, ledger(5, 1));
    damage(&dir, "~run");

    assert_eq!(verify::journal(&dir).unwrap().integrity, Integrity::Degraded);
    assert_eq!(open(&dir).0.recovered_ledger(), ledger(5, 1));
    assert_eq!(verify::journal(&dir).unwrap().integrity, Integrity::Healthy);
}

#[test]
fn record_of_release_0_1_4_gets_its_row_from_a_driver_and_not_from_a_reader() {
    let home = home();
    let dir = home.path().join("run");
    drop(open(&dir));
    store_as_0_1_4(&dir, &ledger(5, 1));

    assert_eq!(Reader::open(&dir).unwrap().ledger().unwrap(), ledger(5, 1));
    assert_eq!(row(&dir, "~run"), None);

    assert_eq!(open(&dir).0.recovered_ledger(), ledger(5, 1));
    assert_eq!(row(&dir, "~run").unwrap()["last_task"], 1);
}

#[test]
fn no_change_is_lost_by_going_back_to_release_0_1_4_and_forward_again() {
    let home = home();
    let dir = home.path().join("run");
    drop(open(&dir));
    store_as_0_1_4(&dir, &ledger(5, 1));

    store(&dir, ledger(6, 2));
    assert_eq!(row(&dir, "spend").unwrap()["run_record"]["last_task"], 2);

    store_as_0_1_4(&dir, &ledger(7, 3));
    assert_eq!(open(&dir).0.recovered_ledger(), ledger(7, 3));
    assert_eq!(row(&dir, "~run").unwrap()["last_task"], 3);
}
