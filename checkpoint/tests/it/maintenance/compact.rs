//! Compaction requires a confirmed hash and a backup, and keeps everything that recovery needs.

use std::fs;

use checkpoint::{
    model::{
        event::Subject,
        operation::{OperationWrite, Outcome},
        recovered::Recovered,
        step::StepWrite,
    },
    sqlite::{
        maintenance::{
            backup,
            compact::{CompactError, Compaction},
            finding::Integrity,
            verify,
        },
        reader::Reader,
    },
    store::{Commit, OpenError, Store},
};
use reconciler_core::{
    checkpoint::StepMark,
    id::{OperationId, StepId},
    time::{Millis, Timestamp},
};

use crate::support::builders::{
    event, files, first_commit, home, intent, open, opened, pass, persist, put, slot, step_commit,
    used,
};

const NOW: Timestamp = Timestamp::from_millis(1_796_000_000_000);

/// Creates a run with a long history, an open operation, and closed operations with unresolved
/// effects.
fn create_long_history(dir: &std::path::Path) {
    let (mut journal, recovered) = open(dir);
    persist(&mut journal, first_commit()).unwrap();
    persist(&mut journal, step_commit(1, 1, 0, recovered.fence)).unwrap();
    for id in 2..=60 {
        let close = OperationWrite::Close {
            id: OperationId::new(id),
            outcome: Outcome::Succeeded,
            superseded_by: None,
        };
        let ended = StepWrite {
            step: StepId::new(id - 1),
            mark: StepMark::Verified,
            failure: None,
            result: "ok".into(),
            finished_at: Some(Timestamp::from_millis(id)),
        };
        journal.submit(Commit {
            at: Timestamp::from_millis(id),
            pass: Some(pass(id)),
            used_plan: Some(used(id)),
            operations: vec![opened(id), close],
            // The steps of operations 1 and 9 have no result.
            steps: if id == 2 || id == 10 { Vec::new() } else { vec![ended] },
            intents: vec![intent(id, id, 3, recovered.fence)],
            records: vec![put(3, id)],
            events: (0..5).map(|n| event(Subject::Slot(slot(n)), &format!("{id}"), id)).collect(),
            ..Commit::default()
        });
    }
    while let Some(answer) = journal.wait() {
        answer.result.unwrap();
    }
}

fn compaction(dir: &std::path::Path) -> Compaction<'_> {
    Compaction { dir, older_than: Millis::from_secs(60), keep: 16, backup: None, now: NOW }
}

fn needed(recovered: Recovered) -> Recovered {
    Recovered { events: Vec::new(), ..recovered }
}

#[test]
fn compaction_drops_history_and_keeps_recovery_data() {
    let home = home();
    let dir = home.path().join("run");
    create_long_history(&dir);
    let before = Reader::open(&dir).unwrap().recovered().unwrap();
    let whole = verify::journal(&dir).unwrap().manifest.unwrap();
    let untouched = files(&dir);
    let preview = compaction(&dir).preview().unwrap();
    assert!(files(&dir) == untouched, "a preview writes nothing");
    let done = compaction(&dir).confirm(preview.hash).unwrap();
    assert_eq!(done.integrity, Integrity::Healthy);
    assert!(done.bytes < done.preview.bytes, "{done:?}");
    let mut reader = Reader::open(&dir).unwrap();
    assert_eq!(needed(reader.recovered().unwrap()), needed(before));
    let steps = reader.steps(u32::MAX).unwrap();
    for in_doubt in [1, 9] {
        assert!(steps.iter().any(|row| row.step == StepId::new(in_doubt)), "step {in_doubt}");
    }
    let operations = reader.operations(u32::MAX).unwrap();
    assert!(operations.iter().any(|row| row.id == OperationId::new(9)));
    assert!(operations.len() < 10, "{}", operations.len());
    assert!(reader.is_used(&used(60).hash).unwrap(), "the newest plan");
    let (_, dropped) = done.preview.drops[0];
    assert!(dropped > 250, "{:?}", done.preview.drops);
    assert_eq!(reader.events(None, 1).unwrap()[0].kind, "compacted");
    // The backup has the full history.
    let kept = verify::backup(&done.backup).unwrap();
    assert_eq!((kept.integrity, kept.manifest.unwrap().sha256), (Integrity::Healthy, whole.sha256));
    drop(reader);
    open(&dir);
}

/// No id, serial or generation can then be reused.
#[test]
fn full_compaction_keeps_the_newest_row_of_each_kind() {
    let home = home();
    let dir = home.path().join("run");
    create_long_history(&dir);
    let before = needed(Reader::open(&dir).unwrap().recovered().unwrap());
    let all = Compaction { older_than: Millis::new(0), keep: 0, ..compaction(&dir) };
    let hash = all.preview().unwrap().hash;
    all.confirm(hash).unwrap();
    let (_journal, recovered) = open(&dir);
    let after = needed(recovered);
    assert_eq!(
        (&after.shape, after.serial, after.last_pass),
        (&before.shape, before.serial, before.last_pass)
    );
    assert_eq!((after.next_operation, after.next_step), (before.next_operation, before.next_step));
    assert_eq!(after.records, before.records);
    assert_eq!(after.open_operations, before.open_operations);
}

#[test]
fn compaction_is_refused_when_unsafe() {
    let home = home();
    let dir = home.path().join("run");
    create_long_history(&dir);
    let preview = compaction(&dir).preview().unwrap();
    let old = home.path().join("old.db");
    backup::make(&dir, &old, NOW).unwrap();
    let (mut journal, recovered) = open(&dir);
    let held = compaction(&dir).confirm(preview.hash).unwrap_err();
    assert!(matches!(held, CompactError::Journal(OpenError::Held { .. })), "{held:?}");
    persist(&mut journal, step_commit(70, 1, 0, recovered.fence)).unwrap();
    drop(journal);
    let before = files(home.path());
    let stale = compaction(&dir).confirm(preview.hash).unwrap_err();
    assert!(matches!(stale, CompactError::Stale { .. }), "{stale:?}");
    // A backup of an earlier state does not cover the current journal.
    let hash = compaction(&dir).preview().unwrap().hash;
    let named =
        |path: &std::path::Path| Compaction { backup: Some(path.into()), ..compaction(&dir) };
    let refused = named(&old).confirm(hash).unwrap_err();
    assert!(matches!(refused, CompactError::OtherContent(_)), "{refused:?}");
    assert!(files(home.path()).keys().eq(before.keys()));
    let new = home.path().join("new.db");
    backup::make(&dir, &new, NOW).unwrap();
    assert_eq!(named(&new).confirm(hash).unwrap().backup, new);
    assert!(!dir.join("backups").exists());
    fs::remove_file(new).unwrap();
}
