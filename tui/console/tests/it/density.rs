//! Groups of one node, nodes at rest, scroll marks, changing nodes, and the tables of releases
//! and jobs.

use std::sync::Arc;

use driver_protocol::{ChangeKind, Edit, RunState, released::RunView};
use ratatui::style::Color;
use reconciler_core::observed::StageName;
use serde_json::{Value, json};
use tui_kit::options::Options;
use tui_model::{
    connection::Reply,
    message::{Cmd, Key, Msg},
    model::RowId,
};

use super::{
    fixture::{AT, Console, ago, group, node, options, plan, run_view},
    screens::snap,
};

const NAMES: [&str; 8] = ["api", "cache", "db", "mail", "queue", "search", "train", "web"];

/// Eight groups of one node each, at rest.
fn site() -> RunView {
    RunView {
        state: RunState::Converged,
        ready: 8,
        groups: NAMES.map(|name| group(name, 1, 1, &[])).into(),
        nodes: NAMES.map(|name| node(&format!("{name}-0"))).into(),
        holds: Vec::new(),
        events: Vec::new(),
        ..run_view()
    }
}

fn releases(count: u64) -> Value {
    let release = |number: u64| {
        let web = json!({
            "group": "web", "from": "a", "to": "b", "keys": ["boot.env"], "current": number == count,
        });
        json!({
            "number": number, "at": ago(600 / number), "author": "op:ci", "commit": "4be1c07",
            "message": "fix \u{1b}[2Jlogin", "kind": "deploy", "result": "deployed", "groups": [web],
        })
    };
    json!({ "Releases": (1..=count).map(release).collect::<Value>() })
}

fn show(console: &mut Console, fact: Value) {
    console.model.show_fact(serde_json::from_value(fact).unwrap());
}

fn with_facts(options: Options, width: u16, height: u16) -> Console {
    let mut console = Console::with(options, width, height, site());
    let workload = |attempt| json!({ "attempt": attempt, "release": 3, "pid": 4_194_303 });
    // The workload of `db-0` is that of another attempt.
    let nodes = json!({ "api-0": workload(1), "db-0": workload(2), "train-0": workload(1) });
    let failed = json!({ "number": 4, "outcome": "failed", "skipped": 0 });
    for fact in [
        releases(3),
        json!({ "Workloads": { "nodes": nodes, "ranked": ["train"] } }),
        json!({ "Schedules": [
            { "backup": "data", "schedule": "manual", "idle": true, "runs": [] },
            { "job": "mail", "schedule": "0 * * * *", "next_at": AT + 900_000, "idle": true, "runs": [failed] },
        ] }),
        json!({ "Jobs": [{
            "slot": "train-0", "outputs": "/srv/projects/language/model/results/train-0",
            "fetched": { "at": ago(42), "files": 3, "bytes": 5_u64 << 29 },
            "machine": "in-use", "price_per_hour": 0.31, "until": AT + 7_200_000,
        }] }),
    ] {
        show(&mut console, fact);
    }
    console
}

fn text(console: &Console) -> String {
    console.screen(120, 36).backend().to_string()
}

#[test]
fn groups_releases_and_jobs() {
    for (name, keys) in [("site", ""), ("releases", "6j"), ("jobs", "5j"), ("job_details", "5j\n")]
    {
        for (width, height) in [(120, 36), (80, 24), (40, 10)] {
            let mut console = with_facts(options(), width, height);
            console.type_in(keys.trim_end());
            if keys.ends_with('\n') {
                console.key(Key::Enter);
            }
            snap(name, &console, width, height);
        }
    }
}

#[test]
fn the_row_of_a_single_node_stands_for_its_group() {
    let mut console = Console::with(options(), 120, 36, site());
    console.type_in(":go db");
    console.key(Key::Enter);
    console.type_in("oo+");
    assert_eq!(console.model.selected(), Some(&RowId::Node("db-0".parse().unwrap())));
    console.assert_shows(&[">db-0       Running      [-] 2 [+]"]);
    let counts = [("db".parse().unwrap(), 2)].into();
    assert_eq!(Edit::from(console.ask("").1), Edit::Counts { counts });
}

#[test]
fn a_list_is_marked_on_each_side_that_has_more() {
    let mut console = Console::with(Options { ascii: false, ..options() }, 60, 16, fleet(12));
    for (keys, expected) in [("", "▼"), ("jjjjjjjj", "▲▼"), ("G", "▲"), ("g", "▼"), ("7", "")]
    {
        console.type_in(keys);
        let screen = console.screen(60, 16).backend().to_string();
        assert_eq!(screen.matches(['▲', '▼']).collect::<String>(), expected, "{screen}");
    }
}

#[test]
fn a_chosen_release_is_restored_only_after_its_plan_is_confirmed() {
    let mut console = with_facts(options(), 120, 36);
    console.type_in("Hj");
    // A new release does not move the selection.
    show(&mut console, releases(4));
    let [Cmd::Plan { id, .. }] = console.key(Key::Enter)[..] else { panic!("no plan request") };
    let shown = plan(&[("web", 1, 1, &[("web-0", ChangeKind::Replace, true)])]);
    console.msg(Msg::Reply(Reply::Plan(id, Ok(Box::new(shown)))));
    assert!(console.key_without_frame(Key::Enter).is_empty(), "a second Enter confirms nothing");
    let Some(Cmd::Apply(confirmed)) = console.key(Key::Enter).pop() else { panic!("not applied") };
    assert_eq!(confirmed.into_change().0.edit, Edit::Restore { groups: Vec::new(), to: Some(2) });
}

#[test]
fn a_read_only_console_lists_releases_but_does_not_roll_back() {
    let mut console = with_facts(Options { read_only: true, ..options() }, 120, 36);
    assert!(console.type_in("BHj").is_empty() && console.key(Key::Enter).is_empty());
    let screen = text(&console);
    assert!(screen.contains("commit 4be1c07") && screen.contains("read-only"), "{screen}");
}

#[test]
fn neither_a_finished_job_nor_a_node_that_is_removed_in_order_is_drawn_as_failed() {
    let mut view = site();
    view.groups[1].completed = Some(1);
    view.nodes[1].completed = true;
    view.nodes[2].deleting = true;

    let coloured = Options { color: tui_kit::options::Color::Sixteen, ..options() };
    let screen = Console::with(coloured, 80, 24, view).screen(80, 24);
    let cells = screen.backend().buffer().content();
    assert!(cells.iter().all(|cell| cell.fg != Color::Red), "{}", screen.backend());
}

#[test]
fn the_age_keeps_counting_through_the_stages_until_a_restart() {
    let mut console = Console::with(options(), 120, 36, site());
    for (stage, since, age) in [
        (StageName::New, 50, " 50s "),
        (StageName::BootstrapRunning, 40, " 50s "),
        (StageName::HandedOff, 30, " 50s "),
        (StageName::Dormant, 20, " 50s "),
        (StageName::BootstrapRunning, 10, " 10s "),
    ] {
        let mut view = site();
        view.nodes[0].stage = stage;
        view.nodes[0].since = ago(since);
        console.msg(Msg::Snapshot(Arc::new(view)));
        assert!(text(&console).contains(age), "{stage:?}: {}", text(&console));
    }
}

fn fleet(count: u32) -> RunView {
    RunView {
        groups: vec![group("web", count, count, &[])],
        nodes: (0..count).map(|index| node(&format!("web-{index}"))).collect(),
        ..site()
    }
}

#[test]
fn a_changing_node_and_the_count_keys_are_in_view_at_every_size() {
    let mut view = fleet(100);
    view.nodes[70].stage = StageName::BootstrapRunning;
    view.nodes[70].ready = false;
    view.nodes[70].since = ago(0);
    for (width, height) in [(40, 10), (60, 16), (80, 24), (160, 45)] {
        let console = Console::with(options(), width, height, view.clone());
        let screen = console.screen(width, height).backend().to_string();
        for part in ["web-70 ", "[-] 100 [+]", " + - scale "] {
            assert!(screen.contains(part), "no {part:?} in {screen}");
        }
    }
}
