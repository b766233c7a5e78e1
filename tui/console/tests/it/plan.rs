//! The full plan: nothing changes until it was shown and confirmed.

use std::sync::Arc;

use driver_protocol::{
    ChangeKind, RefusalKind,
    released::{Edit, PlanView, Refusal, RunView},
};
use reconciler_core::{id::Generation, time::Timestamp};
use tui_kit::options::Options;
use tui_model::{
    connection::{Ask, Lost, Reply},
    message::{Cmd, Key, Msg},
    model::confirm::Confirmed,
};

use super::fixture::{Console, options, plan, run_view};

fn create() -> PlanView {
    plan(&[("cpu-batch", 2, 3, &[("cpu-batch-2", ChangeKind::Create, false)])])
}

fn destroy(ready: bool) -> PlanView {
    plan(&[("cpu-batch", 2, 1, &[("cpu-batch-1", ChangeKind::Destroy, ready)])])
}

fn emptied() -> PlanView {
    plan(&[("cpu-batch", 2, 0, &[("cpu-batch-1", ChangeKind::Destroy, true)])])
}

fn applied(cmds: &[Cmd]) -> Option<&Confirmed> {
    match cmds {
        [Cmd::Apply(confirmed)] => Some(confirmed),
        [] => None,
        other => panic!("unexpected {other:?}"),
    }
}

/// A console at the confirmation prompt for `shown`, before its first frame.
fn prompted(shown: &PlanView) -> Console {
    let mut console = Console::new(120, 36);
    let (id, _) = console.ask("+");
    console.msg(Msg::Reply(Reply::Plan(id, Ok(shown.clone().into()))));
    console
}

fn has(console: &Console, text: &str) -> bool {
    console.screen(120, 36).backend().to_string().contains(text)
}

fn refusal(kind: RefusalKind) -> Refusal {
    Refusal {
        kind,
        message: "the shape moved".to_owned(),
        moved: vec!["changed by op:bob".to_owned()],
        hint: Some("plan again".to_owned()),
    }
}

#[test]
fn plan_request_has_the_draft_counts_or_none() {
    let (_, edit) = Console::new(120, 36).ask("++>-");
    let counts = [("cpu-batch".parse().unwrap(), 13)].into_iter().collect();
    assert_eq!(edit, Edit::Counts { counts });
    let (_, edit) = Console::new(120, 36).ask("");
    assert_eq!(edit, Edit::None);
}

#[test]
fn enter_and_the_released_keys_apply_any_plan_that_needs_no_name() {
    let replace = plan(&[("cpu-batch", 2, 2, &[("cpu-batch-1", ChangeKind::Replace, true)])]);
    for shown in [create(), destroy(false), destroy(true), replace] {
        for key in [Key::Enter, Key::Char('a'), Key::Char('y')] {
            let cmds = prompted(&shown).key(key);
            let request = applied(&cmds).expect("it applies").clone().into_request();
            assert!(matches!(request.ask, Ask::Apply { hash, .. } if hash == shown.hash));
        }

        let mut console = prompted(&shown);
        assert!(console.key(Key::Esc).is_empty() && !console.model.has_popup());
        assert!(has(&console, "[-] 2 [+]"), "the edit is cancelled");
    }
}

#[test]
fn the_last_node_goes_only_with_the_name_of_its_group_or_else_of_the_run() {
    let mut console = prompted(&emptied());
    assert!(applied(&console.type_in("y")).is_none());
    assert!(applied(&console.key(Key::Enter)).is_none());
    console.key(Key::Backspace);
    console.type_in("cpu-batc");
    assert!(applied(&console.key(Key::Enter)).is_none());
    console.type_in("h");
    assert!(applied(&console.key(Key::Enter)).is_some());

    let both = plan(&[
        ("cpu-batch", 2, 0, &[("cpu-batch-1", ChangeKind::Destroy, true)]),
        ("db-replica", 2, 0, &[("db-replica-1", ChangeKind::Destroy, true)]),
    ]);
    let mut console = prompted(&both);
    console.type_in("prod-eu1");
    assert!(applied(&console.key(Key::Enter)).is_some());
}

#[test]
fn empty_plan_cannot_be_applied() {
    for key in [Key::Char('a'), Key::Char('y'), Key::Enter] {
        let cmds = prompted(&plan(&[("cpu-batch", 2, 2, &[])])).key(key);
        assert!(!cmds.iter().any(|cmd| matches!(cmd, Cmd::Apply(_))), "{key}");
    }
}

#[test]
fn typeahead_confirms_nothing() {
    let mut console = prompted(&create());
    assert!(applied(&console.key_without_frame(Key::Char('a'))).is_none(), "no frame yet");
    console.paint();
    console.ms += 149;
    assert!(
        applied(&console.key_without_frame(Key::Char('a'))).is_none(),
        "too soon after the frame"
    );

    let mut console = prompted(&create());
    console.paint();
    console.ms += 150;
    assert!(applied(&console.key_without_frame(Key::Char('a'))).is_some());

    let mut console = prompted(&emptied());
    for c in "cpu-batch".chars() {
        console.key_without_frame(Key::Char(c));
    }
    assert!(applied(&console.key(Key::Enter)).is_none(), "the name was typed ahead");
}

/// A paste arrives as keys in quick succession. It can fill a field, but cannot confirm a prompt.
#[test]
fn pasted_keys_confirm_nothing() {
    let seen = |shown: &PlanView| {
        let mut console = prompted(shown);
        console.paint();
        console.ms += 5_000;
        console
    };
    let paste = |console: &mut Console, keys: &[Key]| {
        for key in keys {
            console.ms += 49;
            assert!(applied(&console.key_without_frame(*key)).is_none(), "{key}");
        }
    };
    let mut console = seen(&create());
    paste(&mut console, &[Key::Char('x'), Key::Char('a'), Key::Tab, Key::Enter]);
    assert!(has(&console, "press Enter again"));
    console.ms += 50;
    assert!(applied(&console.key_without_frame(Key::Char('a'))).is_some());

    let mut console = seen(&destroy(false));
    paste(&mut console, &[Key::Char('x'), Key::Char('y')]);
    console.ms += 50;
    assert!(applied(&console.key_without_frame(Key::Char('y'))).is_some());

    let mut console = seen(&emptied());
    let name: Vec<Key> = "cpu-batch".chars().map(Key::Char).chain([Key::Enter]).collect();
    paste(&mut console, &name);
    console.ms += 50;
    assert!(applied(&console.key_without_frame(Key::Enter)).is_some(), "the name may be pasted");

    let mut console = Console::with(Options { embedded: true, ..options() }, 120, 36, run_view());
    console.key(Key::Char('q'));
    paste(&mut console, &[Key::Char('u'), Key::Char('y')]);
    assert!(console.model.has_popup());
}

#[test]
fn plan_cannot_be_confirmed_on_a_too_small_screen() {
    let mut console = prompted(&create());
    console.paint();
    console.msg(Msg::Resize { width: 30, height: 8 });
    assert!(applied(&console.key(Key::Char('a'))).is_none());
    console.msg(Msg::Resize { width: 80, height: 24 });
    assert!(applied(&console.key(Key::Char('a'))).is_some());
}

#[test]
fn stale_plan_must_be_made_again() {
    let mut console = prompted(&create());
    console.paint();
    let moved = RunView { generation: Generation::new(43), ..run_view() };
    console.msg(Msg::Snapshot(Arc::new(moved)));
    assert!(applied(&console.key(Key::Char('a'))).is_none());
    assert!(has(&console, "The run has changed since this plan"));
    assert!(matches!(console.key(Key::Char('r')).as_slice(), [Cmd::Plan { .. }]));
}

#[test]
fn each_outcome_is_shown_differently() {
    let cases = [
        (RefusalKind::Stale, "Stale"),
        (RefusalKind::Forbidden, "Refused"),
        (RefusalKind::Invalid, "Refused"),
        (RefusalKind::Journal, "Failed"),
        (RefusalKind::Unavailable, "Failed"),
    ];
    for (kind, title) in cases {
        let mut console = prompted(&create());
        let cmds = console.key(Key::Char('a'));
        let id = applied(&cmds).expect("a applies").id();
        assert!(has(&console, "sent to the driver"));
        console.msg(Msg::Reply(Reply::Applied(id, Err(refusal(kind)))));
        assert!(has(&console, title), "{title}");
        assert!(has(&console, "Nothing was applied."));
        assert!(has(&console, "op:bob"));
        console.key(Key::Esc);
        assert!(has(&console, "[-] 3 [+]"), "the draft is kept");
    }
    let mut console = prompted(&create());
    let cmds = console.key(Key::Char('a'));
    let id = applied(&cmds).expect("a applies").id();
    console.msg(Msg::Reply(Reply::Applied(id, Ok(Generation::new(43)))));
    assert!(has(&console, "has accepted the change"));
    console.key(Key::Esc);
    assert!(!has(&console, "[-] 3 [+]"), "an applied draft is no draft");
}

#[test]
fn disconnect_leaves_the_apply_unknown_until_a_response() {
    let mut console = prompted(&create());
    let cmds = console.key(Key::Char('a'));
    let id = applied(&cmds).expect("a applies").id();
    let lost = Msg::LinkLost(Lost::new(Timestamp::ZERO, "connection reset"));
    console.msg(lost);
    assert!(has(&console, "outcome unknown: connection reset"));
    console.msg(Msg::Reply(Reply::Applied(id, Ok(Generation::new(43)))));
    assert!(has(&console, "has accepted the change"));
}

#[test]
fn driver_takeover_leaves_the_apply_unknown() {
    let mut console = prompted(&create());
    assert!(applied(&console.key(Key::Char('a'))).is_some());
    let mut other = run_view();
    if let Some(driver) = &mut other.driver {
        driver.pid = 4243;
    }
    console.msg(Msg::Snapshot(Arc::new(other)));
    assert!(has(&console, "outcome unknown: another driver took over"));
}

#[test]
fn typeahead_enter_neither_confirms_nor_cancels() {
    let mut console = Console::new(120, 36);
    let (id, _) = console.ask("+");
    assert!(console.key_without_frame(Key::Enter).is_empty());
    console.msg(Msg::Reply(Reply::Plan(id, Ok(create().into()))));
    assert!(console.key_without_frame(Key::Enter).is_empty());
    assert!(has(&console, "Apply plan?"));
}

#[test]
fn leaving_the_popup_cancels_nothing() {
    let mut console = prompted(&create());
    let cmds = console.key(Key::Char('a'));
    let id = applied(&cmds).expect("a applies").id();
    assert!(console.key(Key::Esc).is_empty());
    assert!(!console.model.has_popup());
    assert!(console.key(Key::Char('q')).is_empty(), "it asks while an apply is under way");
    console.key(Key::Esc);
    console.msg(Msg::Reply(Reply::Applied(id, Ok(Generation::new(43)))));
    assert!(has(&console, "has accepted the change"));
}

#[test]
fn response_to_an_older_request_is_ignored() {
    let mut console = Console::new(120, 36);
    let (old, _) = console.ask("+");
    console.key(Key::Esc);
    console.msg(Msg::Reply(Reply::Plan(old, Ok(create().into()))));
    assert!(!console.model.has_popup());
    let (new, _) = console.ask("+");
    assert_ne!(old, new);
    console.msg(Msg::Reply(Reply::Plan(old, Ok(create().into()))));
    assert!(applied(&console.key(Key::Char('a'))).is_none());
}

#[test]
fn read_only_console_hides_its_actions() {
    let options = Options { read_only: true, ..options() };
    let mut console = Console::with(options, 120, 36, run_view());
    assert!(has(&console, "[RO]"));
    assert!(!has(&console, "+ - scale"));
    for key in ['+', '=', 'u', 'p'] {
        assert!(console.key(Key::Char(key)).is_empty());
        assert!(has(&console, "read-only"));
    }
}

#[test]
fn count_is_typed_in_a_field_and_undone_by_u() {
    let mut console = Console::new(120, 36);
    console.type_in("=12x");
    console.key(Key::Enter);
    assert!(has(&console, "[-] 12 [+]"));
    console.type_in("u");
    assert!(!has(&console, "[-] 12 [+]"));
}

#[test]
fn changed_keys_are_shown_even_if_no_node_changes() {
    let mut json = serde_json::json!(plan(&[("cpu-batch", 2, 2, &[])]));
    json["config_changes"] = serde_json::json!([{
        "key": "group.cpu-batch.policy.stable", "old": "\"10s\"", "new": "\"1m\"",
        "forces_replacement": false,
    }]);
    let shown: driver_protocol::released::PlanView = serde_json::from_value(json).unwrap();
    assert!(has(&prompted(&shown), r#"~ policy.stable: "10s" -> "1m""#));
}

#[test]
fn maintenance_override_is_shown_and_lasts_for_one_plan() {
    let mut shown = serde_json::to_value(create()).unwrap();
    shown["outside_window"] = serde_json::json!({"kinds": [], "until": null, "summary": "closed"});
    let shown: PlanView = serde_json::from_value(shown).unwrap();
    let mut console = Console::new(120, 36);
    console.type_in(":plan --override-maintenance disk full");
    let cmds = console.key(Key::Enter);
    let [Cmd::Plan { id, .. }] = cmds.as_slice() else { panic!("{cmds:?}") };
    console.msg(Msg::Reply(Reply::Plan(*id, Ok(shown.clone().into()))));
    assert!(has(&console, "closed. Overridden: disk full"));
    let request = applied(&console.type_in("a")).unwrap().clone().into_request();
    assert!(matches!(request.ask, Ask::Apply { typed: Some(it), .. } if it == "\ndisk full"));
    console.msg(Msg::Reply(Reply::Applied(request.id, Ok(Generation::new(43)))));
    let (id, _) = console.ask("+");
    console.msg(Msg::Reply(Reply::Plan(id, Ok(shown.into()))));
    assert!(has(&console, "closed. To override"));
}
