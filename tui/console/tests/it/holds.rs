//! Clearing holds from the console: releasing by hash, and planning the recovery of open
//! operations.

use driver_protocol::{
    CheckpointView, RecoveryOperationView, RecoveryVerb, RefusalKind, ReleaseView,
    released::{Edit, Refusal},
};
use reconciler_core::{
    id::{Fence, OperationId, PlanHash},
    time::Timestamp,
};
use tui_kit::options::Options;
use tui_model::{
    connection::{Ask, Lost, Reply},
    message::{Cmd, Key, Msg},
};

use super::fixture::{Console, options, plan, run_view};

pub(crate) fn release(released: bool) -> ReleaseView {
    ReleaseView {
        subject: "db-replica-0".to_owned(),
        holds: vec!["db-replica-0: restart.crash-loop: failed 5 times in a row".to_owned()],
        seen: vec!["no lease of db-replica-0 is listed".to_owned()],
        hash: PlanHash::of(b"release"),
        released,
    }
}

pub(crate) fn operation() -> RecoveryOperationView {
    RecoveryOperationView {
        id: OperationId::new(7),
        group: "db-replica".parse().unwrap(),
        status: "active".to_owned(),
        plan: PlanHash::of(b"plan"),
        rollback_plan: None,
        fence: Fence::new(88),
        goals: "2 nodes of revision 9f2c".to_owned(),
        direction: "forward".to_owned(),
        checkpoint: CheckpointView {
            text: "create-lease:ambiguous".to_owned(),
            class: Some("safe-hold".to_owned()),
            lane: "safe-hold".to_owned(),
            problem: None,
        },
        back_to: Some("2 nodes of revision 41ab".to_owned()),
        restored: None,
        superseded_by: None,
        opened_at: Timestamp::ZERO,
        updated_at: Timestamp::ZERO,
        closed_at: None,
        holds: vec!["db-replica-0: restart.crash-loop".to_owned()],
        modes: RecoveryVerb::ALL.to_vec(),
        steps: Vec::new(),
        problems: Vec::new(),
    }
}

/// A console that has requested a new inspection of the hold, and the request id.
pub(crate) fn inspecting(width: u16, height: u16) -> (Console, u64) {
    let mut console = Console::new(width, height);
    let id = inspect_hold(&mut console);
    (console, id)
}

/// Makes the console request a new inspection of the hold. Returns the request id.
pub(crate) fn inspect_hold(console: &mut Console) -> u64 {
    match console.type_in("0r").as_slice() {
        [Cmd::Survey { id, subject }] if subject == "db-replica-0" => *id,
        other => panic!("r must request an inspection, not {other:?}"),
    }
}

fn prompted() -> Console {
    let (mut console, id) = inspecting(120, 36);
    console.msg(Msg::Reply(Reply::Release(id, Ok(Box::new(release(false))))));
    console
}

fn has(console: &Console, text: &str) -> bool {
    console.screen(120, 36).backend().to_string().contains(text)
}

#[test]
fn hold_is_released_by_the_hash_of_its_inspection() {
    let mut console = prompted();
    assert!(has(&console, "no lease of db-replica-0 is listed"));
    let ordered = console.key(Key::Enter);
    let [Cmd::Release(confirmed)] = ordered.as_slice() else { panic!("{ordered:?}") };
    assert_eq!(confirmed.hash(), release(false).hash);
    let Ask::Release { confirm: Some(hash), .. } = confirmed.clone().into_request().ask else {
        panic!("it is confirmed by the hash that was shown")
    };
    assert_eq!(hash, release(false).hash);
    console.msg(Msg::Reply(Reply::Release(confirmed.id(), Ok(Box::new(release(true))))));
    assert!(!console.model.has_popup() && has(&console, "released db-replica-0"));
}

#[test]
fn typeahead_releases_nothing() {
    let mut console = prompted();
    console.ms += 1_000;
    assert!(console.key_without_frame(Key::Enter).is_empty());
    console.paint();
    console.ms += 100;
    assert!(console.key_without_frame(Key::Enter).is_empty(), "the frame has only just come");
}

#[test]
fn refused_release_shows_why_and_inspects_again() {
    let (mut console, id) = inspecting(120, 36);
    let refusal = Refusal {
        kind: RefusalKind::Stale,
        message: "what was seen has changed".to_owned(),
        moved: vec!["db-replica-0: lease a1".to_owned()],
        hint: None,
    };
    console.msg(Msg::Reply(Reply::Release(id, Err(refusal))));
    assert!(has(&console, "what was seen has changed") && has(&console, "db-replica-0: lease a1"));
    assert!(matches!(console.key(Key::Char('r')).as_slice(), [Cmd::Survey { .. }]));
}

#[test]
fn disconnect_leaves_the_release_outcome_unknown() {
    let mut console = prompted();
    assert!(matches!(console.key(Key::Enter).as_slice(), [Cmd::Release(_)]));
    console.msg(Msg::LinkLost(Lost::new(Timestamp::ZERO, "gone")));
    assert!(has(&console, "outcome unknown"));
}

#[test]
fn open_operation_leads_to_a_normal_plan() {
    let mut console = Console::new(120, 36);
    let ordered = console.type_in("0v");
    let [Cmd::Operations { id }] = ordered.as_slice() else { panic!("{ordered:?}") };
    console.msg(Msg::Reply(Reply::Operations(*id, Ok(vec![operation()]))));
    assert!(
        has(&console, "operation 7 of db-replica") && has(&console, "2 nodes of revision 41ab")
    );
    console.key(Key::Down);
    let ordered = console.key(Key::Enter);
    let [Cmd::Plan { id, edit }] = ordered.as_slice() else { panic!("{ordered:?}") };
    let wanted = Edit::Recover { operation: OperationId::new(7), verb: RecoveryVerb::Rollback };
    assert_eq!(*edit, wanted);
    let shown = plan(&[]);
    console.msg(Msg::Reply(Reply::Plan(*id, Ok(shown.into()))));
    assert!(console.model.has_popup());
    let ordered = console.key(Key::Char('r'));
    let [Cmd::Plan { edit, .. }] = ordered.as_slice() else { panic!("{ordered:?}") };
    assert_eq!(*edit, wanted, "replanning requests the same edit");
}

#[test]
fn read_only_console_offers_no_release() {
    let read_only = Options { read_only: true, ..options() };
    let mut console = Console::with(read_only, 120, 36, run_view());
    assert!(console.type_in("0rv").is_empty());
    assert!(!console.model.has_popup());
}
