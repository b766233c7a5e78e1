//! The data of events: it stays with its event, is pruned with it, and hides from earlier releases.

use std::{path::Path, sync::Arc};

use checkpoint::{
    model::event::{EventData, Subject},
    sqlite::{
        maintenance::{finding::Integrity, verify},
        reader::Reader,
    },
    store::{Commit, ReadStore, ResourceStore, ResourceWrite},
};
use reconciler_core::{cost::Ledger, hold::HoldCode};
use rusqlite::Connection;

use crate::support::builders::{event, first_commit, home, open, slot};

const HELD: EventData = EventData::Held(HoldCode::CrashLoop);

fn commit(texts: &[&str], at: u64) -> Commit {
    let events = texts.iter().map(|text| event(Subject::Slot(slot(0)), text, at)).collect();
    Commit { events, ..Commit::default() }
}

fn data(items: &[(usize, EventData)]) -> Vec<ResourceWrite> {
    vec![ResourceWrite::EventData(items.to_vec())]
}

fn stored(dir: &Path) -> Vec<Option<EventData>> {
    let reader = Reader::open(dir).unwrap();
    let events = reader.events(Some(0), u32::MAX).unwrap();
    let details = ReadStore::event_details(&reader, 0).unwrap();
    events.iter().map(|event| details.of(event).cloned()).collect()
}

#[test]
fn data_stays_with_its_event_across_repeats_and_refused_commits() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _) = open(&dir);
    journal.submit_with(first_commit(), Vec::new());
    journal.submit_with(commit(&["plain", "held"], 1), data(&[(1, HELD)]));
    let refused = Commit { events: commit(&["lost"], 2).events, ..first_commit() };
    journal.submit_with(refused, data(&[(0, EventData::Removed)]));
    let last = data(&[(0, HELD), (1, EventData::Released)]);
    journal.submit_with(commit(&["held", "released"], 3), last);
    let results: Vec<_> = std::iter::from_fn(|| Some(journal.wait()?.result.is_ok())).collect();
    assert_eq!(results, [true, true, false, true]);
    assert_eq!(stored(&dir), [None, Some(HELD), Some(EventData::Released)]);
    assert_eq!(verify::journal(&dir).unwrap().integrity, Integrity::Healthy);
}

#[test]
fn an_earlier_release_still_finds_the_spend_in_the_first_row() {
    let home = home();
    let dir = home.path().join("run");
    let first_row = || -> Ledger {
        let db = Connection::open(dir.join("journal.db")).unwrap();
        let sql = "SELECT id, record, sum FROM ledger";
        let json: Vec<u8> = db.query_row(sql, [], |row| row.get("record")).unwrap();
        serde_json::from_slice(&json).unwrap()
    };
    open(&dir).0.submit_with(commit(&["held"], 1), data(&[(0, HELD)]));
    assert_eq!(first_row(), Ledger::default());

    let ledger: Ledger = serde_json::from_str(r#"{"at": 5}"#).unwrap();
    let write = vec![ResourceWrite::Ledger(Arc::new(ledger.clone()))];
    open(&dir).0.submit_with(Commit::default(), write);
    assert_eq!(first_row(), ledger);
    assert_eq!(open(&dir).0.recovered_ledger(), ledger);
}

#[test]
fn data_is_pruned_with_its_events() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _) = open(&dir);
    let texts: Vec<_> = (0..100).map(|n| n.to_string()).collect();
    let texts: Vec<_> = texts.iter().map(String::as_str).collect();
    for at in 0..300 {
        journal.submit_with(commit(&texts, at), data(&[(99, HELD)]));
    }
    while let Some(answer) = journal.wait() {
        answer.result.unwrap();
    }
    let db = Connection::open(dir.join("journal.db")).unwrap();
    let rows: u32 = db.query_row("SELECT count(*) FROM ledger", [], |row| row.get(0)).unwrap();
    assert!(rows < 300, "nothing was pruned");
    assert_eq!(stored(&dir).iter().flatten().count(), rows as usize);
}
