//! Rows as JSON: complete, consistent and without secrets.

use std::{fs, os::unix::fs::PermissionsExt as _, sync::Arc};

use checkpoint::{
    model::{record::RecordWrite, step::StepWrite},
    sqlite::maintenance::{
        inspect,
        inspect::{Kind, Which},
        verify,
    },
    store::Commit,
};
use reconciler_core::{
    checkpoint::StepMark,
    effect::{Certainty, FailureClass, FailureKind},
    id::StepId,
};
use serde_json::Value;

use crate::support::builders::{
    first_commit, home, open, persist, populate_journal, record, step_commit,
};

#[test]
fn secrets_are_redacted() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _) = open(&dir);
    let mut record = record(0, 1);
    let mut spec = (*record.spec).clone();
    spec.boot.env.insert("API_TOKEN".to_owned(), "canary-one".to_owned());
    spec.boot.command.push("--password=canary-two".to_owned());
    record.spec = Arc::new(spec);
    let records = vec![RecordWrite::Put(record.into())];
    persist(&mut journal, Commit { records, ..Commit::default() }).unwrap();
    let file = home.path().join("rows.jsonl");
    inspect::export_to(&dir, &file).unwrap();
    let text = fs::read_to_string(&file).unwrap();
    assert!(text.contains("API_TOKEN") && !text.contains("canary"), "{text}");
    let rows = inspect::rows(&dir, &Which::Slot("web-0".to_owned(), 9)).unwrap();
    assert_eq!(rows.len(), 1);
    assert!(!rows[0].to_string().contains("canary"), "{rows:?}");
}

#[test]
fn export_writes_every_row_to_a_new_private_file() {
    let home = home();
    let dir = home.path().join("run");
    populate_journal(&dir);
    let file = home.path().join("rows.jsonl");
    let count = inspect::export_to(&dir, &file).unwrap();
    let rows = verify::journal(&dir).unwrap().manifest.unwrap().rows;
    assert_eq!(count, rows.values().sum::<u64>());
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let text = fs::read_to_string(&file).unwrap();
    let parsed: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for (table, n) in rows {
        assert_eq!(parsed.iter().filter(|row| row["table"] == *table).count() as u64, n, "{table}");
    }
    assert!(inspect::export_to(&dir, &file).is_err(), "an existing file is not overwritten");
    assert_eq!(fs::read_to_string(&file).unwrap(), text);
}

#[test]
fn query_returns_matching_rows_newest_first() {
    let home = home();
    let dir = home.path().join("run");
    populate_journal(&dir);
    let steps = inspect::rows(&dir, &Which::Newest(Kind::Steps, 3)).unwrap();
    let ids: Vec<_> = steps.iter().map(|row| row["id"].as_u64().unwrap()).collect();
    assert_eq!(ids, [20, 19, 18]);
    let about = inspect::rows(&dir, &Which::Slot("web-1".to_owned(), 2)).unwrap();
    let tables: Vec<_> = about.iter().map(|row| row["table"].as_str().unwrap()).collect();
    assert_eq!(tables, ["record", "step", "step", "event"]);
}

#[test]
fn step_shows_its_failure_until_it_succeeds() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    for step in 1..=2 {
        persist(&mut journal, step_commit(step, 1, u32::try_from(step).unwrap(), recovered.fence))
            .unwrap();
    }
    let late = FailureKind { class: FailureClass::TimedOut, certainty: Certainty::Ambiguous };
    let mut settle = |step, mark, failure| {
        let (step, result, finished_at) = (StepId::new(step), "said".into(), None);
        let write = StepWrite { step, mark, failure, result, finished_at };
        persist(&mut journal, Commit { steps: vec![write], ..Commit::default() }).unwrap();
        let rows = inspect::rows(&dir, &Which::Newest(Kind::Steps, 2)).unwrap();
        [1, 0].map(|row: usize| rows[row]["failure"].as_str().map(str::to_owned))
    };
    let expected = Some("timed-out/ambiguous".to_owned());
    assert_eq!(settle(1, StepMark::AmbiguousEffect, Some(late)), [expected.clone(), None]);
    assert_eq!(
        settle(2, StepMark::AmbiguousEffect, Some(late)),
        [expected.clone(), expected.clone()]
    );
    assert_eq!(settle(1, StepMark::CancelledNoEffect, None), [expected.clone(), expected.clone()]);
    assert_eq!(settle(2, StepMark::Verified, None), [expected, None]);
}
