//! Selection by id, panes, views and quitting.

use std::sync::Arc;

use driver_protocol::released::RunView;
use tui_kit::options::Options;
use tui_model::{
    message::{Cmd, Farewell, Key, Msg},
    model::{Pane, RowId},
};

use super::fixture::{Console, node, options, run_view};

fn slot(text: &str) -> RowId {
    RowId::Node(text.parse().unwrap())
}

fn without(slots: &[&str]) -> RunView {
    let mut view = run_view();
    view.nodes.retain(|node| !slots.contains(&node.slot.to_string().as_str()));
    view
}

#[test]
fn selection_follows_its_slot_as_rows_change() {
    let mut console = Console::new(120, 36);
    console.type_in("jjjj");
    assert_eq!(console.model.selected(), Some(&slot("db-replica-0")));
    console.msg(Msg::Snapshot(Arc::new(without(&["cpu-batch-0"]))));
    assert_eq!(console.model.selected(), Some(&slot("db-replica-0")));
    let mut more = run_view();
    more.nodes.insert(2, node("cpu-batch-2"));
    console.msg(Msg::Snapshot(Arc::new(more)));
    assert_eq!(console.model.selected(), Some(&slot("db-replica-0")));
}

#[test]
fn nearest_row_is_selected_when_the_slot_is_gone() {
    let mut console = Console::new(120, 36);
    console.type_in("jjjj");
    console.msg(Msg::Snapshot(Arc::new(without(&["db-replica-0"]))));
    assert_eq!(console.model.selected(), Some(&slot("db-replica-1")));
}

#[test]
fn group_folds_and_unfolds() {
    let mut console = Console::new(120, 36);
    let rows = |console: &Console| console.screen(120, 36).backend().to_string();
    assert!(rows(&console).contains("cpu-batch-1"));
    console.key(Key::Enter);
    assert!(!rows(&console).contains("cpu-batch-1"));
    console.key(Key::Enter);
    assert!(rows(&console).contains("cpu-batch-1"));
}

#[test]
fn tabs_are_reached_by_number_and_by_tab() {
    let mut console = Console::new(80, 24);
    for (key, pane) in [('7', Pane::Events), ('1', Pane::Fleet), ('0', Pane::Holds)] {
        console.key(Key::Char(key));
        assert_eq!(console.model.pane(), pane);
    }
    console.key(Key::Tab);
    assert_eq!(console.model.pane(), Pane::Fleet);
    console.key(Key::BackTab);
    console.key(Key::BackTab);
    assert_eq!(console.model.pane(), Pane::Events);
}

#[test]
fn filter_applies_while_typing_and_escape_restores_it() {
    let mut console = Console::new(120, 36);
    let screen = |console: &Console| console.screen(120, 36).backend().to_string();
    console.type_in("/stage:boot");
    assert!(screen(&console).contains("1/9"));
    console.key(Key::Esc);
    assert!(!screen(&console).contains("1/9"));
    console.type_in("/hold:yes");
    console.key(Key::Enter);
    assert!(screen(&console).contains("filter:hold:yes  1/9"));
    assert!(screen(&console).contains("0:Problems!"));
    console.key(Key::Esc);
    assert!(!screen(&console).contains("1/9"));
}

#[test]
fn paused_view_freezes_and_shows_its_lag() {
    let mut console = Console::new(120, 36);
    console.type_in(" ");
    let later =
        RunView { pass: reconciler_core::id::PassNumber::new(430), ..without(&["gpu-workers-9"]) };
    console.msg(Msg::Snapshot(Arc::new(later)));
    let screen = console.screen(120, 36).backend().to_string();
    assert!(screen.contains("12 behind"));
    assert!(screen.contains("gpu-workers-9"));
    console.type_in(" ");
    assert!(!console.screen(120, 36).backend().to_string().contains("gpu-workers-9"));
}

#[test]
fn q_closes_the_top_view_and_asks_before_stopping_a_driver() {
    let mut console = Console::new(120, 36);
    console.type_in("?");
    assert!(console.model.has_popup());
    assert!(console.type_in("q").is_empty());
    assert!(!console.model.has_popup());
    assert_eq!(console.type_in("q"), [Cmd::Quit(Farewell::Asked)]);

    let embedded = Options { embedded: true, ..options() };
    let mut console = Console::with(embedded, 120, 36, run_view());
    assert!(console.type_in("q").is_empty());
    assert!(console.screen(120, 36).backend().to_string().contains("not supervised"));
    assert_eq!(console.type_in("y"), [Cmd::Quit(Farewell::Asked)]);
}

#[test]
fn quitting_warns_about_a_draft() {
    let mut console = Console::new(120, 36);
    console.type_in("+");
    assert!(console.type_in("q").is_empty());
    let shown = console.screen(120, 36).backend().to_string();
    assert!(shown.contains("Not applied: cpu-batch=3"), "{shown}");
    assert_eq!(console.key(Key::Enter), [Cmd::Quit(Farewell::Asked)]);
}

#[test]
fn double_ctrl_c_quits() {
    let mut console = Console::new(120, 36);
    assert!(console.key(Key::Ctrl('c')).is_empty());
    console.ms += 3_000;
    assert!(console.key(Key::Ctrl('c')).is_empty(), "too late to count as the second");
    assert_eq!(console.key(Key::Ctrl('c')), [Cmd::Quit(Farewell::Asked)]);
}

#[test]
fn suspending_an_embedded_driver_asks_twice() {
    let mut console = Console::new(120, 36);
    assert_eq!(console.key(Key::Ctrl('z')), [Cmd::Suspend]);
    let mut console = Console::with(Options { embedded: true, ..options() }, 120, 36, run_view());
    assert!(console.key(Key::Ctrl('z')).is_empty());
    assert_eq!(console.key(Key::Ctrl('z')), [Cmd::Suspend]);
}

#[test]
fn signals_and_a_hang_up_end_the_console() {
    let mut console = Console::new(120, 36);
    assert_eq!(console.msg(Msg::Hangup), [Cmd::Quit(Farewell::HungUp)]);
    assert_eq!(console.msg(Msg::Terminate(15)), [Cmd::Quit(Farewell::Signal(15))]);
}
