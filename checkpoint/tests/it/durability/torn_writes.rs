//! Truncated and bit-flipped journals.
//!
//! A damaged journal either opens to a prefix of the acknowledged commits, with each bad row
//! reported, or is refused with its integrity class. It never panics or silently opens empty.

use std::{
    cell::Cell,
    fs,
    path::{Path, PathBuf},
};

use checkpoint::{
    model::{recovered::Recovered, unreadable::RowKind},
    sqlite::{
        Journal,
        maintenance::{finding::Integrity, verify},
        reader::Reader,
    },
    store::{Commit, OpenError},
};

use crate::support::builders::{
    claim, facts, files, first_commit, home, open, opened, persist, put, step_commit,
};

/// A journal with some commits in the database file and the rest in the WAL, and its state after
/// each commit.
struct Corpus {
    db: Vec<u8>,
    log: Vec<u8>,
    states: Vec<Recovered>,
    checks: Cell<u32>,
}

fn corpus(home: &Path) -> Corpus {
    let dir = home.join("run");
    let mut states = Vec::new();
    let mut note = |dir: &Path| {
        let recovered = Reader::open(dir).unwrap().recovered().unwrap();
        states.push(facts(recovered));
    };
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    for step in 1..=12 {
        persist(
            &mut journal,
            step_commit(step, 1, u32::try_from(step % 6).unwrap(), recovered.fence),
        )
        .unwrap();
    }
    drop(journal);
    note(&dir);
    let (mut journal, recovered) = open(&dir);
    for step in 13..=18 {
        let index = u32::try_from(step % 6).unwrap();
        let mut commit = step_commit(step, 1, index, recovered.fence);
        commit.records.push(put(index + 10, step));
        persist(&mut journal, commit).unwrap();
        note(&dir);
    }
    persist(&mut journal, Commit { operations: vec![opened(2)], ..Commit::default() }).unwrap();
    note(&dir);
    let all = files(&dir);
    drop(journal);
    let bytes = |end: &str| all[&dir.join(format!("journal.db{end}"))].clone();
    Corpus { db: bytes(""), log: bytes("-wal"), states, checks: Cell::new(0) }
}

impl Corpus {
    /// Opens `db` and `log` like a driver and checks the result. Returns whether the journal
    /// opened.
    fn check(&self, scratch: &Path, db: &[u8], log: &[u8], what: &str) -> bool {
        fs::remove_dir_all(scratch).unwrap_or_default();
        fs::create_dir(scratch).unwrap();
        let name = |end: &str| -> PathBuf { scratch.join(format!("journal.db{end}")) };
        fs::write(name(""), db).unwrap();
        fs::write(name("-wal"), log).unwrap();
        fs::write(scratch.join("lock"), format!("levelhead {}\n", claim().run)).unwrap();
        let class = verify::journal(scratch).map(|report| report.integrity);
        // Readers and drivers use the same scan, but a driver also syncs, which is slow.
        self.checks.set(self.checks.get() + 1);
        let opened = if self.checks.get().is_multiple_of(16) {
            Journal::open(scratch, &claim(), Box::new(|| {})).map(|(_journal, recovered)| recovered)
        } else {
            Reader::open(scratch).and_then(|mut reader| reader.recovered())
        };
        match opened {
            Ok(recovered) => {
                assert!(self.is_prefix(recovered), "{what}: opened to a state that never existed");
                true
            }
            Err(error) => {
                assert!(
                    matches!(
                        error,
                        OpenError::Damaged { .. }
                            | OpenError::Missing { .. }
                            | OpenError::NewerSchema { .. }
                            | OpenError::OlderSchema { .. }
                    ),
                    "{what}: {error:?}"
                );
                let refused = matches!(class, Ok(Integrity::Unrecoverable) | Err(_));
                assert!(
                    refused,
                    "{what}: a driver refuses the journal ({error}), but it verifies as {class:?}"
                );
                false
            }
        }
    }

    /// Whether the state equals an earlier one, apart from rows that are reported as bad.
    fn is_prefix(&self, found: Recovered) -> bool {
        let found = facts(found);
        let bad = |kind: RowKind| found.unreadable.iter().filter(move |row| row.kind == kind);
        self.states.iter().any(|state| {
            let mut records = state.records.clone();
            records.retain(|record| {
                bad(RowKind::Record).all(|row| row.key != record.slot.to_string())
            });
            (found.records == records)
                && (found.shape == state.shape)
                && (found.group_holds == state.group_holds)
                && (found.rollouts == state.rollouts)
                && (found.serial == state.serial)
        })
    }
}

/// Each WAL frame has a checksum over all earlier frames.
#[test]
fn any_fault_in_the_wal_gives_a_prefix() {
    let home = home();
    let corpus = corpus(home.path());
    let scratch = home.path().join("copy");
    let len = corpus.log.len();
    for at in (0..len).step_by(1_237) {
        assert!(corpus.check(&scratch, &corpus.db, &corpus.log[..at], &format!("log cut at {at}")));
        let mut flipped = corpus.log.clone();
        flipped[at] ^= 0x10;
        assert!(corpus.check(&scratch, &corpus.db, &flipped, &format!("log flipped at {at}")));
    }
}

#[test]
fn any_fault_in_the_database_is_detected_or_harmless() {
    let home = home();
    let corpus = corpus(home.path());
    let scratch = home.path().join("copy");
    let (mut refused, mut opened) = (0, 0);
    let mut count = |did_open: bool| if did_open { opened += 1 } else { refused += 1 };
    let len = corpus.db.len();
    for at in (0..len).step_by(1_024) {
        count(corpus.check(&scratch, &corpus.db[..at], &[], &format!("file cut at {at}")));
    }
    // Test every page header, and sample the rest.
    let heads = (0..len).step_by(4_096).flat_map(|page| (0..8).map(move |byte| page + byte));
    let samples = (0..len).step_by(577);
    for at in heads.chain(samples) {
        for bits in [0xff, 0x01] {
            let mut flipped = corpus.db.clone();
            flipped[at] ^= bits;
            count(corpus.check(
                &scratch,
                &flipped,
                &[],
                &format!("file flipped at {at} by {bits:#x}"),
            ));
        }
    }
    for page in (0..len).step_by(4_096) {
        let mut blank = corpus.db.clone();
        blank[page..page + 4_096].fill(0);
        count(corpus.check(&scratch, &blank, &[], &format!("page at {page} blank")));
    }
    assert!(refused > 50 && opened > 50, "{refused} refused, {opened} opened");
}
