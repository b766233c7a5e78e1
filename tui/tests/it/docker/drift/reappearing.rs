//! Containers that could return after being replaced. They are removed before the replacement
//! serves, or else as soon as they are seen.

use bollard::{
    models::{ContainerCreateBody, ContainerInspectResponse, NetworkConnectRequest},
    query_parameters::{CreateContainerOptions, StartContainerOptions},
};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::{
    docker::{
        agent::lifecycle::{JOIN, Network, explained, write},
        engine::remove,
        support::fleet::{Fleet, group, provider, sleepers},
    },
    support::world::{node, until_true},
};

fn inspected(fleet: &Fleet, id: &str) -> ContainerInspectResponse {
    fleet.ask(fleet.docker.inspect_container(id, None)).unwrap()
}

/// Recreates and starts a removed container, as restoring a machine would. Returns its id.
fn restored(fleet: &Fleet, old: &ContainerInspectResponse) -> String {
    let mut body = serde_json::to_value(&old.config).unwrap();
    body["HostConfig"] = serde_json::to_value(&old.host_config).unwrap();
    let body: ContainerCreateBody = serde_json::from_value(body).unwrap();
    let name = old.name.as_ref().unwrap().trim_start_matches('/').to_owned();
    let options = CreateContainerOptions { name: Some(name), ..Default::default() };
    let id = fleet.ask(fleet.docker.create_container(Some(options), body)).unwrap().id;
    fleet.ask(fleet.docker.start_container(&id, None::<StartContainerOptions>)).unwrap();
    id
}

/// Waits until `serves` is again the only container of `web-0`, as attempt 2. Checks that the
/// reappearance of `back` was reported once.
fn until_ended(fleet: &Fleet, back: &str, serves: &str) {
    until_true("it is ended", || fleet.nodes()["web-0"].iter().map(|one| &one.id).eq([serves]));
    let view = fleet.world.until_state("converged");
    let one = node(&view, "web-0");
    assert_eq!((&one["attempt"], &one["ready"]), (&2.into(), &true.into()), "{view}");
    assert_eq!((&one["lease"], &view["orphans"]), (&json!(serves), &json!([])));
    let events = view["events"].as_array().unwrap().iter();
    let reported: Vec<&Value> = events.filter(|event| event["kind"] == "came-back").collect();
    let [reported] = reported[..] else { panic!("not reported exactly once: {view}") };
    assert!(
        reported["text"].as_str().unwrap().contains(back) && reported["count"] == 1,
        "{reported}"
    );
}

/// Restarts the driver, which forces a full listing.
fn restart_driver(fleet: &mut Fleet) {
    fleet.world.end_driver(Signal::KILL);
    fleet.world.drive();
}

/// The old containers cannot be revived by hand, because they no longer exist.
#[test]
fn paused_or_partitioned_container_is_removed_before_replacement() {
    let Some((network, _gateway)) = Network::new() else { return };
    let serve = r#"["httpd", "-f", "-p", "{port}", "-h", "/etc"]"#;
    // Two of five nodes may be replaced on inconclusive evidence.
    let file = provider(&format!("networks = [\"{}\"]", network.name))
        + &group("web", 5, serve, "").replace("settle", "ports = [\"http\"]\nsettle")
        + "[group.web.policy.probes]\n\
           liveness = { http = \"/image\", interval = \"1s\", timeout = \"1s\", failures = 3 }\n";
    let Some(mut fleet) = Fleet::new(&file) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    fleet.ask(fleet.docker.pause_container(&before["web-0"])).unwrap();
    network.cut(&before["web-1"]);
    until_true("both are replaced", || {
        let nodes = fleet.nodes();
        assert!(nodes.values().all(|found| found.len() == 1), "two for a slot: {nodes:?}");
        let is_new = |slot: &str| {
            let found = nodes.get(slot).and_then(|found| found.first());
            found.is_some_and(|one| one.runs && one.id != before[slot])
        };
        is_new("web-0") && is_new("web-1")
    });
    let view = fleet.world.until_state("converged");
    assert!(fleet.ask(fleet.docker.unpause_container(&before["web-0"])).is_err());
    let container = before["web-1"].clone();
    let back = NetworkConnectRequest { container, ..Default::default() };
    assert!(fleet.ask(fleet.docker.connect_network(&network.name, back)).is_err());
    let after = fleet.ids();
    for slot in ["web-0", "web-1"] {
        assert_eq!(node(&view, slot)["attempt"], 2, "{view}");
    }
    for slot in ["web-2", "web-3", "web-4"] {
        assert_eq!(after[slot], before[slot], "{slot}");
    }
    assert_eq!((&view["holds"], &view["orphans"]), (&json!([]), &json!([])));
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// The replacement keeps serving, also under a new driver, and the old container is removed once.
#[test]
fn reappearing_container_is_removed_and_not_adopted() {
    let Some(mut fleet) = Fleet::new(&sleepers(2)) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    let old = inspected(&fleet, &before["web-0"]);
    fleet.ask(remove(&fleet.docker, &before["web-0"]));
    let new = fleet.until_replaced("web-0", &before["web-0"]);
    fleet.world.until_state("converged");
    let back = restored(&fleet, &old);
    restart_driver(&mut fleet);
    until_ended(&fleet, &back, &new.id);
    assert_eq!(fleet.node("web-1").id, before["web-1"]);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// The agent presents the token of a finished attempt, so it never joins and its container is
/// removed.
#[test]
fn reappearing_agent_is_rejected() {
    let Some((network, gateway)) = Network::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    let web = group("web", 1, r#"["sh", "-c", "echo begun; exec sleep 3600"]"#, JOIN);
    write(&fleet, &network, &gateway, &web);
    fleet.world.drive();
    fleet.world.until_state("converged");
    let first = fleet.node("web-0").id;
    let old = inspected(&fleet, &first);
    network.cut(&first);
    until_true("its agent is lost", || explained(&fleet, "web-0").contains("agent lost since"));
    assert_eq!(fleet.node("web-0").id, first, "a lost agent alone replaces no node");
    fleet.ask(remove(&fleet.docker, &first));
    let new = fleet.until_replaced("web-0", &first);
    fleet.world.until_state("converged");
    let back = restored(&fleet, &old);
    until_ended(&fleet, &back, &new.id);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// A user's container that inherited a node's labels is an orphan, and survives `down`.
#[test]
fn copy_under_another_name_is_an_orphan() {
    let Some(mut fleet) = Fleet::new(&sleepers(1)) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let first = fleet.node("web-0").id;
    let mut copy = inspected(&fleet, &first);
    copy.name = Some(format!("mine-{}", fleet.world.uuid()));
    fleet.ask(remove(&fleet.docker, &first));
    fleet.until_replaced("web-0", &first);
    fleet.world.until_state("converged");
    let mine = restored(&fleet, &copy);
    restart_driver(&mut fleet);
    let view = fleet.world.until_state("held");
    assert!(view["orphans"].to_string().contains("container mine-"), "{view}");
    fleet.world.expect(72, &["down", "FILE", "--yes"]);
    assert_eq!(fleet.ids()["web-0"], mine);
}
