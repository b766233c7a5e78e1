//! The read-only history view, which reconstructs the fleet at an earlier pass from the stage
//! ribbons.

use std::sync::Arc;

use driver_protocol::released::RunView;
use reconciler_core::id::PassNumber;
use tui_model::message::{Key, Msg};

use super::fixture::{Console, run_view};

fn text(console: &Console) -> String {
    console.screen(120, 36).backend().to_string()
}

/// The line of a node in the fleet.
fn row(console: &Console, slot: &str) -> Option<String> {
    let screen = text(console);
    let line = screen.lines().find(|line| line.contains(&format!(" {slot} ")));
    line.map(str::to_owned)
}

#[test]
fn stepping_back_shows_earlier_stages() {
    let mut console = Console::new(120, 36);
    assert!(row(&console, "gpu-workers-10").unwrap().contains("Starting"));
    console.key(Key::Char('['));
    let shown = text(&console);
    assert!(shown.contains("HISTORY pass 417, 1 back"), "{shown}");
    assert!(!shown.contains("LIVE") && !shown.contains("CONVERGING"), "{shown}");
    let row = row(&console, "gpu-workers-10").unwrap();
    assert!(row.contains("created") && row.contains("#-@-.-.-."), "{row}");
    console.key(Key::Char('['));
    assert!(text(&console).contains("HISTORY pass 416"));
    console.key(Key::Char('['));
    assert!(text(&console).contains("no earlier history is available"));
    console.type_in("]]");
    let shown = text(&console);
    assert!(shown.contains("LIVE") && !shown.contains("HISTORY pass"), "{shown}");
}

#[test]
fn node_is_hidden_before_it_existed() {
    let mut view = run_view();
    let node = view.nodes.iter_mut().find(|node| node.slot.index == 10).unwrap();
    node.ribbon = "............NN".to_owned();
    let mut console = Console::with(super::fixture::options(), 120, 36, view);
    console.type_in("[");
    assert!(row(&console, "gpu-workers-10").unwrap().contains("absent -> new"));
    console.type_in("[");
    assert!(row(&console, "gpu-workers-10").is_none());
}

/// A confirmation must be based on the current state.
#[test]
fn history_view_is_read_only() {
    let mut console = Console::new(120, 36);
    console.type_in("[");
    for keys in ["+", "-", "=", "p", "W", "U", "5r", "5v"] {
        let ordered = console.type_in(keys);
        assert!(ordered.is_empty(), "{keys} ordered {ordered:?}");
        assert!(!console.model.has_popup(), "{keys} opened a view");
        assert!(text(&console).contains("while viewing history"), "{keys}");
    }
    console.key(Key::Esc);
    assert!(text(&console).contains("LIVE"));
    console.type_in("2+");
    assert!(text(&console).contains("2>3*"), "a draft can be made in the present");
}

#[test]
fn history_view_stays_put_while_the_run_continues() {
    let mut console = Console::new(120, 36);
    console.type_in("[");
    let before = row(&console, "gpu-workers-10");
    let mut later = run_view();
    later.pass = PassNumber::new(419);
    later
        .passes
        .insert(0, driver_protocol::PassView { pass: later.pass, ..later.passes[0].clone() });
    for node in &mut later.nodes {
        node.ribbon.push('B');
    }
    console.msg(Msg::Snapshot(Arc::new(later)));
    assert_eq!(row(&console, "gpu-workers-10"), before);
    assert!(text(&console).contains("HISTORY pass 417, 2 back"));
    console.type_in("]");
    assert!(text(&console).contains("HISTORY pass 418"), "one forward is the pass after");
    console.key(Key::Esc);
    assert!(row(&console, "gpu-workers-10").is_some());
    assert!(text(&console).contains("pass 419"));
}

#[test]
fn pass_view_lists_its_changes() {
    let mut console = Console::new(120, 36);
    console.type_in("3");
    console.key(Key::Enter);
    let shown = text(&console);
    for reported in
        ["Pass 418", "trigger: observation", "gpu-workers-10  lease-created -> endpoint-known"]
    {
        assert!(shown.contains(reported), "{reported} in {shown}");
    }
    assert!(shown.contains("StartBootstrap sent"), "{shown}");
    console.type_in("[");
    assert!(text(&console).contains("Pass 417"));
    console.key(Key::Esc);
    assert!(text(&console).contains("HISTORY pass 417"), "the fleet behind it is as of then");
    console.key(Key::Esc);
    assert!(text(&console).contains("LIVE"));
}

#[test]
fn command_jumps_to_a_pass_or_reports_it_missing() {
    let mut console = Console::new(120, 36);
    console.type_in(":pass 416");
    console.key(Key::Enter);
    assert!(text(&console).contains("HISTORY pass 416"));
    console.type_in(":pass 7");
    console.key(Key::Enter);
    assert!(text(&console).contains("pass 7 is not in the history"));
    console.type_in(":present");
    console.key(Key::Enter);
    assert!(text(&console).contains("LIVE"));
}

#[test]
fn any_ribbon_can_be_stepped_through() {
    for ribbon in ["", "N", "?", "日本", "dddddddddddddddddddddddddddddddddd", "XF.N?LEBHd"] {
        let mut view: RunView = run_view();
        view.ribbon_len = 40;
        view.passes = (1..=40)
            .rev()
            .map(|n| driver_protocol::PassView {
                pass: PassNumber::new(n),
                ..view.passes[0].clone()
            })
            .collect();
        for node in &mut view.nodes {
            node.ribbon = ribbon.to_owned();
        }
        let mut console = Console::with(super::fixture::options(), 80, 24, view);
        for _ in 0..45 {
            console.key_without_frame(Key::Char('['));
            console.screen(80, 24);
        }
        for _ in 0..45 {
            console.key_without_frame(Key::Char(']'));
        }
        assert!(console.screen(80, 24).backend().to_string().contains("LIVE"));
    }
}
