//! The rows of services, volumes and networks, and resources in the plan popup.

use driver_protocol::{ResourceView, released::PlanView};
use serde_json::{Value, json};
use tui_console::{message::Msg, runtime::connection::Reply};

use super::fixture::{Console, plan};

fn resource(id: &str, status: &str, reason: &str) -> Value {
    let (kind, _) = id.split_once('.').unwrap();
    let spec = json!({
        "kind": kind, "provider": "docker",
        "group": "web", "port": "http", "listen": "127.0.0.1:8080", "drain": 10_000,
    });
    json!({
        "id": id, "status": status, "spec": spec, "declared": true, "location": "127.0.0.1:8080",
        "used_by": [], "reason": reason,
        "nodes": (kind == "service").then(|| json!({ "ready": 2, "want": 3 })),
    })
}

#[test]
fn each_kind_has_one_row_with_problems_first() {
    let volumes = (0..20).map(|at| resource(&format!("volume.data{at}"), "ready", ""));
    let others = [
        resource("volume.logs", "failing", "disk \u{1b}[2Jfull"),
        resource("service.web", "ready", ""),
        resource("network.default", "pending", ""),
    ];
    let all: Vec<ResourceView> = serde_json::from_value(volumes.chain(others).collect()).unwrap();
    for (width, height) in [(80, 24), (120, 36)] {
        let mut console = Console::new(width, height);
        let text = |console: &Console| console.screen(width, height).backend().to_string();
        let without = text(&console);
        assert!(console.model.show_resources(&all));
        let screen = text(&console);
        let rows: Vec<_> = screen.lines().skip(usize::from(height) - 5).take(3).collect();
        assert!(rows[0].contains("services  web 127.0.0.1:8080 2/3 ready"), "{screen}");
        assert!(rows[1].contains("volumes   logs failing: disk"), "{screen}");
        assert!(rows[1].contains(" more") && !rows[1].contains('\u{1b}'), "{screen}");
        assert!(rows[2].contains("networks  default pending"), "{screen}");
        console.model.show_resources(&[]);
        assert_eq!(text(&console), without);
    }
}

#[test]
fn a_plan_that_deletes_a_volume_needs_the_name_of_the_run() {
    let mut shown = json!(plan(&[("cpu-batch", 2, 2, &[])]));
    shown["empty"] = false.into();
    shown["resources"] = json!([{ "id": "volume.data", "action": "delete", "why": "requested" }]);
    let shown: PlanView = serde_json::from_value(shown).unwrap();
    let mut console = Console::new(80, 24);
    let (id, _) = console.ask("+");
    console.msg(Msg::Reply(Reply::Plan(id, Ok(Box::new(shown)))));
    let screen = console.screen(80, 24).backend().to_string();
    for part in ["delete volume.data: requested", "Deletes volume.data; this cannot", "(disabled)"]
    {
        assert!(screen.contains(part), "no {part:?} in {screen}");
    }
}
