//! Repeated events are merged, and history is pruned without affecting recovery.

use checkpoint::{
    model::{
        event::Subject,
        operation::{OperationWrite, Outcome},
        retention::History,
        step::StepWrite,
    },
    sqlite::reader::Reader,
    store::{Commit, Store},
};
use reconciler_core::{
    checkpoint::StepMark,
    id::{OperationId, StepId},
    time::Timestamp,
};

use crate::support::builders::{
    event, first_commit, home, intent, open, opened, pass, persist, slot, used,
};

/// The rows that a small fleet writes between two prunings, plus those of one batch.
const SLACK: u64 = 256 + 256 * 12;

/// A different event in between starts a new row.
#[test]
fn repeated_event_increments_a_count() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _) = open(&dir);
    let subject = Subject::Slot(slot(0));
    for n in 0..2_880 {
        let events = vec![
            event(subject.clone(), "connection refused", n),
            event(Subject::Slot(slot(1)), "unlike the other", n),
        ];
        journal.submit(Commit { events, ..Commit::default() });
    }
    while let Some(answer) = journal.wait() {
        answer.result.unwrap();
    }
    let more = ["no route", "connection refused"].map(|text| event(subject.clone(), text, 9_000));
    persist(&mut journal, Commit { events: more.to_vec(), ..Commit::default() }).unwrap();
    let rows = Reader::open(&dir).unwrap().events(None, 100).unwrap();
    let logged: Vec<_> =
        rows.iter().map(|row| (row.subject.as_str(), row.text.as_str(), row.count)).collect();
    assert_eq!(
        logged,
        [
            ("web-0", "connection refused", 2_880),
            ("web-1", "unlike the other", 2_880),
            ("web-0", "no route", 1),
            ("web-0", "connection refused", 1),
        ]
    );
    assert_eq!((rows[0].first_at.as_millis(), rows[0].at.as_millis()), (0, 2_879));
}

/// The result of the previous operation's step.
fn ended(step: u64) -> StepWrite {
    StepWrite {
        step: StepId::new(step),
        mark: StepMark::Verified,
        failure: None,
        result: "ok".into(),
        finished_at: Some(Timestamp::from_millis(step)),
    }
}

#[test]
fn history_is_bounded_but_open_operations_keep_all_rows() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    let intents = vec![intent(1, 1, 0, recovered.fence), intent(2, 1, 1, recovered.fence)];
    persist(&mut journal, Commit { intents, ..Commit::default() }).unwrap();
    let last = 3_000;
    for id in 2..=last {
        let close = OperationWrite::Close {
            id: OperationId::new(id),
            outcome: Outcome::Succeeded,
            superseded_by: None,
        };
        let events = (0..8).map(|n| event(Subject::Run, &format!("{n}"), id)).collect();
        journal.submit(Commit {
            pass: Some(pass(id)),
            operations: vec![opened(id), close],
            steps: if id > 2 { vec![ended(id)] } else { Vec::new() },
            intents: vec![intent(id + 1, id, 3, recovered.fence)],
            events,
            ..Commit::default()
        });
    }
    while let Some(answer) = journal.wait() {
        answer.result.unwrap();
    }
    let mut reader = Reader::open(&dir).unwrap();
    let within = |n: usize, kind: History| {
        let kept = kind.bound().most(0);
        (kept..=kept + SLACK).contains(&(n as u64))
    };
    assert!(within(reader.events(Some(0), u32::MAX).unwrap().len(), History::Events));
    assert!(within(reader.passes(u32::MAX).unwrap().len(), History::Passes));
    assert!(within(reader.operations(u32::MAX).unwrap().len(), History::Operations));
    assert!(
        (reader.steps(u32::MAX).unwrap().len() as u64) < History::Steps.bound().most(0) + SLACK
    );
    let recovered = reader.recovered().unwrap();
    assert_eq!(recovered.open_operations.len(), 1);
    assert_eq!(recovered.open_operations[0].steps.len(), 2);
    assert_eq!(recovered.next_operation.get(), last + 1);
    assert_eq!(recovered.next_step.get(), last + 2);
}

/// The newest few rows are always kept.
#[test]
fn old_history_is_pruned_except_for_unresolved_effects() {
    const DAY: u64 = 86_400_000;
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, recovered) = open(&dir);
    persist(&mut journal, first_commit()).unwrap();
    for id in 2..=40 {
        let close = OperationWrite::Close {
            id: OperationId::new(id),
            outcome: Outcome::Interrupted,
            superseded_by: None,
        };
        let commit = Commit {
            at: Timestamp::from_millis(id),
            pass: Some(pass(id)),
            operations: vec![opened(id), close],
            // The step of operation 2 never gets a result.
            steps: if id > 3 { vec![ended(id - 1)] } else { Vec::new() },
            intents: vec![intent(id, id, 3, recovered.fence)],
            events: vec![event(Subject::Run, &format!("{id}"), id)],
            ..Commit::default()
        };
        persist(&mut journal, commit).unwrap();
    }
    // Enough commits for each kind of history to be pruned.
    for n in 0..600 {
        let events = vec![event(Subject::Run, &format!("late {n}"), 200 * DAY)];
        persist(
            &mut journal,
            Commit { at: Timestamp::from_millis(200 * DAY), events, ..Commit::default() },
        )
        .unwrap();
    }
    let reader = Reader::open(&dir).unwrap();
    let operations = reader.operations(u32::MAX).unwrap();
    assert_eq!(
        operations.len() as u64,
        History::Operations.bound().always() + 2,
        "8 kept, 1 open and 1 unresolved"
    );
    assert!(operations.iter().any(|row| row.id == OperationId::new(2)));
    let steps = reader.steps(u32::MAX).unwrap();
    assert!(steps.iter().any(|row| row.step == StepId::new(2) && row.finished_at.is_none()));
    assert!(
        reader
            .events(Some(0), u32::MAX)
            .unwrap()
            .iter()
            .all(|row| row.text.as_str().starts_with("late"))
    );
}

/// The serial only rises, so a pruned plan cannot be applied again.
#[test]
fn used_plans_are_pruned_without_reusing_a_serial() {
    let home = home();
    let dir = home.path().join("run");
    let (mut journal, _) = open(&dir);
    let last = 900;
    for n in 1..=last {
        let at = Timestamp::from_millis(n);
        journal.submit(Commit { at, used_plan: Some(used(n)), ..Commit::default() });
    }
    while let Some(answer) = journal.wait() {
        answer.result.unwrap();
    }
    drop(journal);
    let (_journal, recovered) = open(&dir);
    assert_eq!(recovered.serial.get(), last);
    let reader = Reader::open(&dir).unwrap();
    let kept = (1..=last).filter(|n| reader.is_used(&used(*n).hash).unwrap()).count() as u64;
    let most = History::UsedPlans.bound().most(0);
    assert!((most..most + 512).contains(&kept), "{kept}");
    assert!(reader.is_used(&used(last).hash).unwrap());
}
