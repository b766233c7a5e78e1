//! The columns for address and usage, sparklines and the rollout bar.

use driver_protocol::{
    RunState, UpdateView, UsageView,
    released::{NodeView, RunView},
};
use serde_json::json;
use tui_model::{message::Key, model::RowId};

use super::fixture::{Console, group, node, options};

/// Forty running nodes of `web`, which do not fit a small screen, after one of `db`.
fn shop(width: u16, height: u16) -> Console {
    let slots = (0..40).map(|at| format!("web-{at}"));
    let endpoint = Some("http=127.0.0.1:41000 admin=127.0.0.1:41001".to_owned());
    let nodes = std::iter::once("db-0".to_owned()).chain(slots);
    let mut view = RunView {
        state: RunState::Converged,
        groups: vec![group("db", 1, 1, &[]), group("web", 40, 40, &[])],
        nodes: nodes.map(|slot| NodeView { endpoint: endpoint.clone(), ..node(&slot) }).collect(),
        holds: Vec::new(),
        ..super::fixture::run_view()
    };
    let (target, prior) = ("5a164af9deaf".to_owned(), None);
    view.groups[1].update = Some(UpdateView {
        target,
        prior,
        reverts: false,
        paused: false,
        ready: 10,
        deadline: None,
    });
    Console::with(options(), width, height, view)
}

/// Reports (slot, CPU percent, MiB, restarts) for some nodes. Returns true if that needs a redraw.
fn report(console: &mut Console, nodes: &[(&str, f64, u64, u32)]) -> bool {
    let web = json!({
        "group": "web", "nodes": 40, "running": 40, "restarts": 0,
        "cpu_percent": 262.3, "memory_bytes": 2_u64 << 30,
    });
    let nodes = nodes.iter().map(|(slot, cpu, mib, restarts)| {
        json!({ "slot": slot, "cpu_percent": cpu, "memory_bytes": mib << 20, "restarts": restarts })
    });
    let nodes: Vec<_> = nodes.collect();
    let usage = json!({ "at": 0, "nodes": nodes, "groups": [web], "unavailable": {} });
    console.model.take_dirty();
    console.model.show_usage(Some(&serde_json::from_value::<UsageView>(usage).unwrap()));
    console.model.take_dirty()
}

/// The screen, with each run of spaces shortened to one.
fn words(console: &Console, width: u16, height: u16) -> String {
    let screen = console.screen(width, height).backend().to_string();
    screen.split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

fn assert_shows(screen: &str, parts: &[&str]) {
    for part in parts {
        assert!(screen.contains(part), "no {part:?} in {screen}");
    }
}

#[test]
fn both_usual_sizes_show_the_address_the_usage_and_the_rollout() {
    for (width, height, figures) in [(80, 24, ""), (120, 36, " 7 2h11 - -")] {
        let mut console = shop(width, height);
        report(&mut console, &[("web-0", 12.34, 1_536, 7), ("web-1", 250.0, 512, 0)]);
        let row = format!("Running ######## stable{figures} 127.0.0.1:41000 12.3% 1.5G");
        let rollout = "updating ##...... 10/40";
        let parts = [&row, "CPU MEM", "250% 512M", rollout];
        assert_shows(&words(&console, width, height), &parts);
        assert!(width < 100 || words(&console, width, height).contains("262% 2.0G"));
    }
}

#[test]
fn a_reading_is_drawn_only_if_visible_text_changes() {
    let mut console = shop(80, 24);
    assert!(report(&mut console, &[("db-0", 1.0, 9, 0), ("web-39", 1.0, 9, 0)]));
    assert!(!report(&mut console, &[("db-0", 1.01, 9, 0), ("web-39", 1.0, 9, 5)]));
    assert!(report(&mut console, &[("db-0", 1.0, 9, 1), ("web-39", 1.0, 9, 5)]));
    console.type_in(" ");
    assert!(!report(&mut console, &[("db-0", 50.0, 9, 1)]), "the view is paused");
}

#[test]
fn the_order_follows_the_readings_and_the_detail_shows_their_history() {
    let mut console = shop(80, 24);
    for (key, first) in [("memory", "web-2"), ("restarts", "web-3"), ("cpu", "web-1")] {
        console.type_in(&format!(":sort {key}"));
        console.key(Key::Enter);
        report(&mut console, &[("web-1", 9.0, 1, 0), ("web-2", 1.0, 9, 0), ("web-3", 1.0, 1, 9)]);
        console.type_in("g");
        assert_eq!(console.model.selected(), Some(&RowId::Node(first.parse().unwrap())), "{key}");
    }
    for cpu in [0.0, 35.0, 70.0] {
        report(&mut console, &[("web-1", 9.0, 1, 0), ("web-39", cpu, 64, 2)]);
    }
    console.type_in("g");
    console.key(Key::Enter);
    let parts = ["Node web-39", "cpu 70.0% _=# peak 70.0%", "memory 64.0M ###", "restarts 2"];
    assert_shows(&words(&console, 80, 24), &parts);
}

#[test]
fn gpus_get_columns_once_a_node_reports_them() {
    let mut console = shop(140, 36);
    assert!(!words(&console, 140, 36).contains("VRAM"));
    let figures = json!({
        "group": "web", "nodes": 40, "running": 40, "slot": "web-0", "restarts": 0,
        "cpu_percent": 5.0, "memory_bytes": 1 << 20, "gpu_percent": 87.0, "gpu_memory_bytes": 1 << 30,
    });
    let usage = json!({ "at": 0, "nodes": [figures], "groups": [figures], "unavailable": {} });
    console.model.show_usage(Some(&serde_json::from_value::<UsageView>(usage).unwrap()));
    assert_shows(&words(&console, 140, 36), &["CPU MEM GPU VRAM", "5.0% 1.0M 87.0% 1.0G"]);
}
