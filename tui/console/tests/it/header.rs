//! The header and the row of tabs.

use driver_protocol::{RunState, legacy::ROLLBACK_ADVICE, released::RunView};
use serde_json::json;
use tui_kit::style::layout::Tab;
use tui_model::message::Key;

use super::fixture::{Console, options, run_view};

fn first_line(console: &Console) -> String {
    console.text().lines().next().unwrap().to_owned()
}

#[test]
fn a_rollback_is_in_the_header_at_every_size() {
    let why = format!("the update has failed{ROLLBACK_ADVICE}");
    let item = json!([{ "subject": "cpu-batch", "count": 1, "why": why, "waits_for": "person" }]);
    let outstanding = serde_json::from_value(item).unwrap();
    let view = RunView { state: RunState::Held, outstanding, ..run_view() };

    for (width, height) in [(40, 10), (80, 24), (160, 45)] {
        let header = first_line(&Console::with(options(), width, height, view.clone()));
        assert!(header.contains("ROLLED BACK: the update of cpu-batch"), "{header}");
    }
}

#[test]
fn an_unsupervised_run_has_its_remedy() {
    let view = RunView { state: RunState::Unattended, driver: None, ..run_view() };
    for (width, height) in [(40, 10), (80, 24)] {
        let header = first_line(&Console::with(options(), width, height, view.clone()));
        assert!(header.contains("UNSUPERVISED  run levelhead driver -d"), "{header}");
    }
}

#[test]
fn every_tab_takes_a_click_at_every_size() {
    for (width, height) in [(40, 10), (60, 16), (80, 24)] {
        let mut console = Console::new(width, height);
        for tab in Tab::all(true).iter().rev() {
            let row = console.text().lines().nth(1).unwrap().trim_matches('"').to_owned();
            let column = row.find(tab.key()).unwrap().try_into().unwrap();
            console.msg(tui_model::message::Msg::Click { column, row: 1 });
            console.assert_shows(&[&format!("[{}:{}", tab.key(), tab.title())]);
        }
    }
}

#[test]
fn released_commands_lead_to_the_merged_tabs() {
    for (command, tab) in [
        ("groups", "[1:Nodes"),
        ("fleet", "[1:Nodes"),
        ("passes", "[7:Events"),
        ("holds", "[0:Problems"),
        ("list-problems", "[0:Problems"),
        ("list-jobs", "[5:Jobs"),
        ("history", "[6:Releases"),
    ] {
        let mut console = Console::new(80, 24);
        console.type_in(&format!("3:{command}"));
        console.key(Key::Enter);
        console.assert_shows(&[tab]);
    }
}

#[test]
fn a_dead_group_without_a_service_does_not_mark_the_services() {
    let mut console = Console::new(80, 24);
    let down = json!({
        "kind": "service-down", "subject": "cpu-batch", "group": "cpu-batch", "message": "exit 3",
    });
    let report = json!({ "Report": { "resources": [], "features": { "problems": [down] } } });
    console.model.show_fact(serde_json::from_value(report).unwrap());
    console.assert_shows(&["[1:Nodes!] 2:Services 3"]);
}
