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
    assert!(shown.contains("PAUSED at pass 417   1 behind"), "{shown}");
    assert!(!shown.contains("CONVERGING"), "{shown}");
    let row = row(&console, "gpu-workers-10").unwrap();
    assert!(row.contains("##@..... leased") && !row.contains("Starting"), "{row}");
    console.key(Key::Char('['));
    assert!(text(&console).contains("PAUSED at pass 416"));
    console.key(Key::Char('['));
    assert!(text(&console).contains("no earlier history is available"));
    console.type_in("]] ");
    let shown = text(&console);
    assert!(shown.contains("CONVERGING") && !shown.contains("PAUSED"), "{shown}");
}

#[test]
fn node_is_hidden_before_it_existed() {
    let mut view = run_view();
    let node = view.nodes.iter_mut().find(|node| node.slot.index == 10).unwrap();
    node.ribbon = "............NN".to_owned();
    let mut console = Console::with(super::fixture::options(), 120, 36, view);
    console.type_in("[");
    assert!(row(&console, "gpu-workers-10").unwrap().contains("@....... new"));
    console.type_in("[");
    assert!(row(&console, "gpu-workers-10").is_none());
}

/// A confirmation must be based on the current state.
#[test]
fn history_view_is_read_only() {
    let mut console = Console::new(120, 36);
    console.type_in("[");
    for keys in ["+", "-", "=", "p", "W", "U", "r", "B"] {
        let ordered = console.type_in(keys);
        assert!(ordered.is_empty(), "{keys} ordered {ordered:?}");
        assert!(!console.model.has_popup(), "{keys} opened a view");
        assert!(text(&console).contains("while viewing an earlier pass"), "{keys}");
    }
    console.key(Key::Esc);
    assert!(text(&console).contains("CONVERGING"));
    console.type_in("+");
    assert!(text(&console).contains("[-] 3 [+]"), "a draft can be made in the present");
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
    assert!(text(&console).contains("PAUSED at pass 417   2 behind"));
    console.type_in("]");
    assert!(text(&console).contains("PAUSED at pass 418"), "one forward is the pass after");
    console.key(Key::Esc);
    assert!(row(&console, "gpu-workers-10").is_some());
    assert!(text(&console).contains("pass 419"));
}

#[test]
fn paused_view_catches_up_with_a_pass_that_was_not_recorded() {
    let mut console = Console::new(120, 36);
    console.type_in(" ");
    let mut later = run_view();
    later.pass = PassNumber::new(419);
    console.msg(Msg::Snapshot(Arc::new(later)));
    console.assert_shows(&["PAUSED at pass 418", "1 behind"]);

    console.type_in("]");
    console.assert_shows(&["PAUSED at pass 419"]);
    assert!(!text(&console).contains("behind"));
}

#[test]
fn an_event_leads_to_its_pass() {
    let mut console = Console::new(120, 36);
    console.type_in("7");
    console.key(Key::Enter);
    console.assert_shows(&["Pass 418", "trigger: observation", "effect: StartBootstrap sent"]);
    console.type_in("[");
    console.assert_shows(&["Pass 417", "trigger: tick"]);
}

#[test]
fn command_jumps_to_a_pass_or_reports_it_missing() {
    let mut console = Console::new(120, 36);
    console.type_in(":pass 416");
    console.key(Key::Enter);
    assert!(text(&console).contains("PAUSED at pass 416"));
    console.type_in(":pass 7");
    console.key(Key::Enter);
    assert!(text(&console).contains("pass 7 is not in the history"));
    console.type_in(":present");
    console.key(Key::Enter);
    assert!(text(&console).contains("CONVERGING"));
}

#[test]
fn any_ribbon_can_be_stepped_through() {
    for ribbon in ["", "N", "?", "日本", "dddddddddddddddddddddddddddddddddd", "XF.N?LEBHd"] {
        let mut view: RunView = run_view();
        view.pass = PassNumber::new(40);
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
        console.assert_shows(&["PAUSED at pass 40 "]);
    }
}
