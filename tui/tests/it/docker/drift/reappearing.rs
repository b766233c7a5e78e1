//! Containers that come back after another one serves in their place (C9): ended before that where the engine can end
//! them, and otherwise as soon as they are seen; who serves goes on.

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

/// Makes a container anew that was removed, and starts it, as who restores a machine does; gives its id.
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

/// Waits until the container `serves` is the only one of `web-0` again, as its second attempt, and sees that the one that
/// came `back` was told of once.
fn until_ended(fleet: &Fleet, back: &str, serves: &str) {
    until_true("it is ended", || fleet.nodes()["web-0"].iter().map(|one| &one.id).eq([serves]));
    let view = fleet.world.until_state("converged");
    let one = node(&view, "web-0");
    assert_eq!((&one["attempt"], &one["ready"]), (&2.into(), &true.into()), "{view}");
    assert_eq!((&one["lease"], &view["orphans"]), (&json!(serves), &json!([])));
    let events = view["events"].as_array().unwrap().iter();
    let told: Vec<&Value> = events.filter(|event| event["kind"] == "came-back").collect();
    let [told] = told[..] else { panic!("not told once: {view}") };
    assert!(told["text"].as_str().unwrap().contains(back) && told["count"] == 1, "{told}");
}

/// Has another driver begin, which looks at all there is.
fn drive_anew(fleet: &mut Fleet) {
    fleet.world.end_driver(Signal::KILL);
    fleet.world.drive();
}

/// C9, R176: a container that is paused, and one whose network is cut, are ended before others serve in their places; who
/// wants them back by hand finds nothing.
#[test]
fn who_is_paused_or_cut_off_is_gone_when_another_one_serves() {
    let Some((network, _gateway)) = Network::new() else { return };
    let serve = r#"["httpd", "-f", "-p", "{port}", "-h", "/etc"]"#;
    // Two of five may be believed to be broken by signs that prove nothing.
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
    fleet.is_bare();
}

/// C9: a container that was proven gone and runs again is not the node any more, also to another driver: who serves goes on
/// serving, and the other is ended once.
#[test]
fn a_container_that_comes_back_is_ended_and_not_adopted() {
    let Some(mut fleet) = Fleet::new(&sleepers(2)) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    let old = inspected(&fleet, &before["web-0"]);
    fleet.ask(remove(&fleet.docker, &before["web-0"]));
    let new = fleet.until_replaced("web-0", &before["web-0"]);
    fleet.world.until_state("converged");
    let back = restored(&fleet, &old);
    drive_anew(&mut fleet);
    until_ended(&fleet, &back, &new.id);
    assert_eq!(fleet.node("web-1").id, before["web-1"]);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.is_bare();
}

/// C9: an agent that was cut off, was lost with its container and comes back after that was replaced shows the token of an
/// attempt that is over: it never joins, and its container is ended.
#[test]
fn an_agent_that_comes_back_after_its_replacement_is_turned_away() {
    let Some((network, gateway)) = Network::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    let web = group("web", 1, r#"["sh", "-c", "echo begun; exec sleep 3600"]"#, JOIN);
    write(&fleet, &network, &gateway, &web);
    fleet.world.drive();
    fleet.world.until_state("converged");
    let first = fleet.node("web-0").id;
    let old = inspected(&fleet, &first);
    network.cut(&first);
    until_true("its agent is missed", || explained(&fleet, "web-0").contains("agent lost since"));
    assert_eq!(fleet.node("web-0").id, first, "that alone ends nobody");
    fleet.ask(remove(&fleet.docker, &first));
    let new = fleet.until_replaced("web-0", &first);
    fleet.world.until_state("converged");
    let back = restored(&fleet, &old);
    until_ended(&fleet, &back, &new.id);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.is_bare();
}

/// C4, C12: a container of the user's own that inherited the labels of a node is an orphan, and outlives the run.
#[test]
fn a_copy_under_another_name_is_an_orphan() {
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
    drive_anew(&mut fleet);
    let view = fleet.world.until_state("held");
    assert!(view["orphans"].to_string().contains("container mine-"), "{view}");
    fleet.world.expect(72, &["down", "FILE", "--yes"]);
    assert_eq!(fleet.ids()["web-0"], mine);
}
