//! A count is edited with one key, planned in the footer, and applied with Enter.

use std::sync::Arc;

use driver_protocol::{
    ChangeKind, DemandView, RefusalKind, RunState,
    released::{Edit, PlanView, Refusal, RunView},
};
use reconciler_core::{id::Generation, time::Timestamp};
use tui_model::{
    connection::{Lost, Reply},
    message::{Cmd, Key, Msg},
};

use super::fixture::{Console, options, plan, run_view};

fn more() -> PlanView {
    plan(&[("cpu-batch", 2, 3, &[("cpu-batch-2", ChangeKind::Create, false)])])
}

fn fewer() -> PlanView {
    plan(&[
        ("cpu-batch", 2, 1, &[("cpu-batch-1", ChangeKind::Destroy, true)]),
        ("gpu-workers", 4, 4, &[("gpu-workers-11", ChangeKind::Repair, false)]),
    ])
}

/// A console whose footer has `shown` as the plan of `keys`, before its first frame.
fn planned(keys: &str, shown: PlanView) -> Console {
    let mut console = Console::new(80, 24);
    let asked = console.type_in(keys);
    assert!(console.answer(&asked, shown).is_empty());
    console
}

fn counts_in(cmds: &[Cmd]) -> Vec<(String, u32)> {
    let [Cmd::Plan { edit: Edit::Counts { counts }, .. }] = cmds else { panic!("{cmds:?}") };
    counts.iter().map(|(group, count)| (group.to_string(), *count)).collect()
}

#[test]
fn a_count_is_two_keys_in_both_directions_at_every_size() {
    for (width, height) in [(40, 10), (80, 24), (160, 45)] {
        for (key, shown, line) in [
            ("+", more(), "cpu-batch 2 -> 3: starts cpu-batch-2"),
            ("-", fewer(), "cpu-batch 2 -> 1: stops cpu-batch-1"),
        ] {
            let mut console = Console::new(width, height);
            let asked = console.type_in(key);
            console.answer(&asked, shown.clone());
            console.assert_shows(&[line, "Enter applies  Esc cancels"]);

            let cmds = console.key(Key::Enter);
            let [Cmd::Apply(confirmed)] = cmds.as_slice() else { panic!("{cmds:?}") };
            assert_eq!(confirmed.hash(), shown.hash);
            assert!(console.key(Key::Enter).is_empty(), "it is sent once");

            console.msg(Msg::Reply(Reply::Applied(confirmed.id(), Ok(Generation::new(43)))));
            console.assert_shows(&["accepted", "+ - scale"]);
        }
    }
}

#[test]
fn a_count_is_edited_wherever_a_row_has_a_group() {
    for (keys, group, count) in [
        ("j+", "cpu-batch", 3),
        ("L-", "cpu-batch", 1),
        ("7+", "gpu-workers", 5),
        ("0+", "db-replica", 3),
    ] {
        let asked = Console::new(80, 24).type_in(keys);
        assert_eq!(counts_in(&asked), [(group.to_owned(), count)], "{keys}");
    }

    let mut console = Console::new(80, 24);
    assert!(console.type_in("3+").is_empty());
    console.assert_shows(&["this row has no group"]);
}

#[test]
fn the_buttons_of_a_count_take_clicks() {
    for (width, height) in [(40, 10), (80, 24), (160, 45)] {
        for (button, count) in [("[+]", 3), ("[-]", 1)] {
            let asked = Console::new(width, height).click(button);
            assert_eq!(counts_in(&asked), [("cpu-batch".to_owned(), count)]);
        }
        assert!(Console::new(width, height).click("2 [+]").is_empty());
    }
}

#[test]
fn enter_confirms_only_a_plan_that_is_on_screen() {
    let mut console = Console::new(80, 24);
    let asked = console.type_in("+");
    assert!(console.key(Key::Enter).is_empty(), "the plan has not arrived");

    console.answer(&asked, more());
    console.ms += 1_000;
    assert!(console.key_without_frame(Key::Enter).is_empty(), "the plan is not drawn");
    console.paint();
    console.ms += 149;
    assert!(console.key_without_frame(Key::Enter).is_empty(), "it cannot have been read");

    // A text field covers the plan, and its own Enter may bounce.
    console.type_in("/");
    console.key(Key::Enter);
    console.ms += 100;
    assert!(console.key_without_frame(Key::Enter).is_empty());

    // A message does not cover it.
    console.type_in("t");
    console.assert_shows(&["starts cpu-batch-2", "showing times"]);
    assert!(matches!(console.key(Key::Enter)[..], [Cmd::Apply(_)]));
}

#[test]
fn no_other_key_confirms_the_footer() {
    for key in [Key::Char('a'), Key::Char('y'), Key::Char('l'), Key::Right] {
        assert!(planned("+", more()).key(key).is_empty(), "{key}");
    }

    let mut console = planned("+", more());
    console.paint();
    console.ms += 5_000;
    console.key_without_frame(Key::Char('j'));
    assert!(console.key_without_frame(Key::Enter).is_empty(), "it may be pasted");
}

#[test]
fn the_plan_of_an_earlier_count_is_never_offered() {
    let mut console = Console::new(80, 24);
    let first = console.type_in("+++");
    assert_eq!(counts_in(&first)[0].1, 3, "one request is in flight at a time");

    let second = console.answer(&first, more());
    assert_eq!(counts_in(&second)[0].1, 5);
    console.assert_shows(&["cpu-batch 2 -> 5: planning"]);
    assert!(console.key(Key::Enter).is_empty());
}

#[test]
fn escape_cancels() {
    let mut console = planned("+", more());
    assert!(console.key(Key::Esc).is_empty());
    console.assert_shows(&["[-] 2 [+]", "+ - scale"]);
    assert!(console.key(Key::Enter).is_empty());
    assert_eq!(counts_in(&console.type_in("+"))[0].1, 3, "it is planned again");
}

#[test]
fn a_plan_that_one_line_cannot_show_is_opened_first() {
    let last = plan(&[("cpu-batch", 2, 0, &[("cpu-batch-0", ChangeKind::Destroy, true)])]);
    let mut console = planned("<", last);
    console.assert_shows(&["Enter continues"]);
    assert!(console.key(Key::Enter).is_empty() && console.key(Key::Enter).is_empty());
    console.type_in("cpu-batch");
    assert!(matches!(console.key(Key::Enter)[..], [Cmd::Apply(_)]));

    let reasons = vec!["it costs a licence".to_owned()];
    let demand = DemandView { confirm: "yes".to_owned(), name: String::new(), reasons };
    let mut console = planned("+", PlanView { demand: Some(demand), ..more() });
    assert!(console.key(Key::Enter).is_empty());
    console.assert_shows(&["guardrail: it costs a licence"]);
    assert!(console.key_without_frame(Key::Enter).is_empty(), "the popup is another question");
    assert!(matches!(console.key(Key::Enter)[..], [Cmd::Apply(_)]));

    let unsupervised = RunView { state: RunState::Unattended, driver: None, ..run_view() };
    let mut console = Console::with(options(), 80, 24, unsupervised);
    let asked = console.type_in("+");
    console.answer(&asked, more());
    assert!(console.key(Key::Enter).is_empty());
    console.assert_shows(&["This console then supervises the run"]);
}

#[test]
fn after_a_change_by_someone_else_enter_only_plans_again() {
    let mut console = planned("+", more());
    let mut moved = RunView { generation: Generation::new(43), ..run_view() };
    moved.groups[0].want = 5;
    assert!(console.msg(Msg::Snapshot(Arc::new(moved))).is_empty());

    console.assert_shows(&["cpu-batch 5 -> 3: the run has changed", "Enter plans again"]);
    assert_eq!(counts_in(&console.key(Key::Enter))[0].1, 3);
}

#[test]
fn a_refusal_stays_in_the_footer() {
    let mut console = planned("+", more());
    let cmds = console.key(Key::Enter);
    let [Cmd::Apply(confirmed)] = cmds.as_slice() else { panic!("{cmds:?}") };
    let message = "outside the budget".to_owned();
    let refusal = Refusal { kind: RefusalKind::Forbidden, message, moved: Vec::new(), hint: None };

    assert!(console.msg(Msg::Reply(Reply::Applied(confirmed.id(), Err(refusal)))).is_empty());
    console.assert_shows(&["cpu-batch 2 -> 3: outside the budget", "Enter plans again"]);
}

#[test]
fn an_edit_survives_a_lost_driver_and_is_planned_by_the_next() {
    let mut console = planned("+", more());
    console.msg(Msg::LinkLost(Lost::new(Timestamp::ZERO, "connection refused")));
    console.assert_shows(&["DISCONNECTED", "cpu-batch 2 -> 3: not connected"]);
    assert!(console.key(Key::Enter).is_empty() && console.key(Key::Char('p')).is_empty());

    assert_eq!(counts_in(&console.msg(Msg::Snapshot(Arc::new(run_view()))))[0].1, 3);
}
