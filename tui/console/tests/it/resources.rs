//! The tables of services, hosts, volumes and problems, and resources in the plan popup.

use driver_protocol::{
    ChangeKind, Edit, GroupView, HostAction, ResourceView, RunState,
    released::{PlanView, RunView},
};
use serde_json::{Value, json};
use tui_kit::options::Options;
use tui_model::{
    connection::Reply,
    message::{Cmd, Key, Msg},
};

use super::{
    fixture::{AT, Console, ago, group, node, options, plan, run_view},
    screens::snap,
};

fn resource(id: &str, status: &str, reason: &str) -> Value {
    let (kind, _) = id.split_once('.').unwrap();
    let spec = json!({
        "kind": kind, "provider": "docker",
        "group": "web", "port": "http", "listen": "127.0.0.1:8080", "drain": 10_000,
    });
    json!({
        "id": id, "status": status, "spec": spec, "declared": true, "location": "127.0.0.1:8080",
        "used_by": [], "reason": reason,
        "nodes": (kind == "service").then(|| json!({ "ready": 2, "want": 2 })),
    })
}

/// The requests of one release, in the steps `from..to`.
fn traffic(release: u64, from: u64, to: u64, errors: u64) -> Value {
    let step = |at: u64| {
        let share = u64::from((from..to).contains(&at));
        json!({ "requests": share * (10 + at), "errors": share * errors })
    };
    json!({
        "service": "web", "revision": format!("r{release}"), "release": release,
        "requests": 120, "errors": errors * 6, "p50_ms": 25, "p95_ms": 1_000,
        "steps": (0..18).map(step).collect::<Value>(),
    })
}

/// A site with a release that fails half of its requests, and a lost host with a volume.
fn troubled(options: Options, width: u16, height: u16) -> Console {
    let view = RunView {
        state: RunState::Converged,
        groups: vec![GroupView { revision: "r5".to_owned(), ..group("web", 2, 2, &[]) }],
        nodes: vec![node("web-0"), node("web-1")],
        holds: Vec::new(),
        outstanding: Vec::new(),
        ..run_view()
    };
    let mut console = Console::with(options, width, height, view);
    let mut web = resource("service.web", "ready", "2 of 2 nodes of web ready");
    web["domains"] = json!([{ "url": "https://example.com", "valid_until": AT + 61 * 86_400_000 }]);
    let mut ledger = resource("volume.ledger", "ready", "its host is \u{1b}[2Junreachable");
    ledger["unreachable"] = true.into();
    ledger["location"] = "web2:/srv/ledger".into();
    ledger["used_by"] = json!(["web"]);
    let host = |name: &str, slot: &str, unreachable: Value| {
        json!({
            "name": name, "provider": "servers", "unreachable": unreachable, "placement": "open",
            "labels": {}, "nodes": [slot], "old_copies": [],
        })
    };
    let outage = json!({ "since": ago(90), "why": "no route to host" });
    let report = json!({ "Report": {
        "resources": [ledger, web],
        "features": {
            "traffic": [traffic(5, 13, 18, 10), traffic(4, 0, 15, 0)],
            "hosts": [host("web1", "web-0", Value::Null), host("web2", "web-1", outage)],
            "problems": [{ "kind": "host-unreachable", "subject": "host web2", "message": "no route to host" }],
        },
    } });
    console.model.show_fact(serde_json::from_value(report).unwrap());
    console
}

fn text(console: &Console) -> String {
    console.screen(80, 24).backend().to_string()
}

#[test]
fn tables_of_a_site_in_trouble() {
    for (name, keys) in [("services", "2"), ("hosts", "3j"), ("volumes", "4"), ("problems", "0")] {
        for (width, height) in [(120, 36), (80, 24), (40, 10)] {
            let mut console = troubled(options(), width, height);
            console.type_in(keys);
            snap(name, &console, width, height);
        }
    }
}

#[test]
fn trouble_shows_without_opening_a_table() {
    let screen = text(&troubled(options(), 80, 24));
    for part in ["web: 25% errors", "2:Service!", "3:Hosts!", "4:Volumes!", "0:Problem!"] {
        assert!(screen.contains(part), "no {part:?} in {screen}");
    }
}

#[test]
fn the_header_has_the_url_and_a_service_takes_the_count_keys() {
    let mut console = troubled(options(), 120, 36);
    assert!(console.text().lines().next().unwrap().contains("https://example.com"));
    console.type_in("2+");
    console.assert_shows(&["web 2 -> 3: planning"]);
}

#[test]
fn a_service_that_may_not_speak_http_has_its_address_in_the_header() {
    let mut web = resource("service.web", "ready", "");
    web["spec"]["port"] = "main".into();
    let mut console = Console::new(80, 24);
    console.model.show_resources(&[serde_json::from_value(web).unwrap()]);
    console.assert_shows(&["nodes ready  web at 127.0.0.1:8080"]);
}

#[test]
fn a_driver_without_a_report_still_has_its_resources_listed() {
    let volumes = (0..20).map(|at| resource(&format!("volume.data{at}"), "ready", ""));
    let failing = resource("network.default", "failing", "no addresses left");
    let all: Vec<ResourceView> =
        serde_json::from_value(volumes.chain([failing]).collect()).unwrap();
    let mut console = Console::new(80, 24);
    assert!(console.model.show_resources(&all));
    console.type_in("4G");
    assert!(text(&console).contains(">data19 "), "{}", text(&console));
    console.type_in("0");
    assert!(text(&console).contains("failing: no addresses left"), "{}", text(&console));
    assert!(console.key(Key::Esc).is_empty() && text(&console).contains("[1:Nodes]"));
}

#[test]
fn a_host_is_drained_only_after_its_plan_is_confirmed() {
    let mut console = troubled(options(), 80, 24);
    let [Cmd::Plan { id, .. }] = console.type_in("3jd")[..] else { panic!("no plan request") };
    let shown = plan(&[("web", 2, 2, &[("web-1", ChangeKind::Replace, true)])]);
    console.msg(Msg::Reply(Reply::Plan(id, Ok(Box::new(shown)))));
    let Some(Cmd::Apply(confirmed)) = console.key(Key::Enter).pop() else { panic!("not applied") };
    let hosts = vec!["web2".to_owned()];
    let drain = Edit::Hosts { action: HostAction::Drain, hosts, abandon_data: false };
    assert_eq!(confirmed.into_change().0.edit, drain);
}

#[test]
fn a_service_is_rolled_back_by_its_own_group() {
    let mut console = troubled(options(), 80, 24);
    let [Cmd::Plan { id, .. }] = console.type_in("2B")[..] else { panic!("no plan request") };
    let shown = plan(&[("web", 2, 2, &[("web-1", ChangeKind::Replace, true)])]);
    console.msg(Msg::Reply(Reply::Plan(id, Ok(Box::new(shown)))));
    let Some(Cmd::Apply(confirmed)) = console.key(Key::Enter).pop() else { panic!("not applied") };
    let restore = Edit::Restore { groups: vec!["web".parse().unwrap()], to: None };
    assert_eq!(confirmed.into_change().0.edit, restore);
}

#[test]
fn the_status_of_a_service_is_not_beside_a_release_that_it_has_left() {
    let mut console = troubled(options(), 80, 24);
    let web = resource("service.web", "ready", "");
    let features = json!({ "traffic": [traffic(6, 13, 18, 10), traffic(5, 0, 18, 0)] });
    let report = json!({ "Report": { "resources": [web], "features": features } });
    console.model.show_fact(serde_json::from_value(report).unwrap());
    console.type_in("2");
    assert!(text(&console).contains("2/2 ready    5"), "{}", text(&console));
}

#[test]
fn a_scheduled_backup_says_whether_it_stops_nodes() {
    for stops_nodes in [true, false] {
        let mut console = troubled(options(), 80, 24);
        let schedule = json!({
            "backup": "ledger", "schedule": "0 3 * * *", "idle": true, "runs": [],
            "stops_nodes": stops_nodes,
        });
        console
            .model
            .show_fact(serde_json::from_value(json!({ "Schedules": [schedule] })).unwrap());
        console.type_in("4b");
        assert_eq!(text(&console).contains("The nodes of web are stopped"), stops_nodes);
    }
}

#[test]
fn a_backup_says_what_it_stops_and_a_read_only_console_acts_on_no_row() {
    let mut console = troubled(options(), 80, 24);
    console.type_in("4b");
    assert!(text(&console).contains("The nodes of web are stopped"), "{}", text(&console));
    let mut console = troubled(Options { read_only: true, ..options() }, 80, 24);
    assert!(console.type_in("3du4b2Br").is_empty() && !console.model.has_popup());
}

#[test]
fn a_plan_that_deletes_a_volume_needs_the_name_of_that_volume() {
    let mut shown = json!(plan(&[("cpu-batch", 2, 2, &[])]));
    shown["empty"] = false.into();
    shown["resources"] = json!([{ "id": "volume.data", "action": "delete", "why": "requested" }]);
    let shown: PlanView = serde_json::from_value(shown).unwrap();
    let mut console = Console::new(80, 24);
    let (id, _) = console.ask("+");
    console.msg(Msg::Reply(Reply::Plan(id, Ok(Box::new(shown)))));
    let screen = console.screen(80, 24).backend().to_string();
    for part in ["delete volume.data: requested", "deletes volume.data and its data", "Type data:"]
    {
        assert!(screen.contains(part), "no {part:?} in {screen}");
    }
}
