//! A site that loses SSH, a gateway or a host.

use std::fs;

use serde_json::json;

use super::{
    peers::{PAGES, pages, site},
    support::{app, gateways, on, sh, world, write},
};
use crate::{
    ssh::support::Rig,
    support::world::{kill, node, until_true},
};

const DOMAIN: &str = "[service.web]\ndomains = ['a.test']\ntls = false\n";

#[test]
fn a_host_without_ssh_keeps_its_traffic_and_a_dead_one_is_reported() {
    let Some(mut rig) = Rig::start(2) else { return };
    let mut world = site(&rig);
    let notify = "[notify]\ncommand = ['sh', '-c', 'echo $LEVELHEAD_NOTIFICATION >> told']\n";
    world.write_raw(&(fs::read_to_string(world.file()).unwrap() + notify));
    world.drive();
    world.until_state("converged");
    let told = || fs::read_to_string(world.dir().join("told")).unwrap_or_default();
    rig.stop_sshd(2);
    until_true("the host is reported", || told().ends_with('\n'));
    assert_eq!(pages(&rig), PAGES);
    assert_eq!(told(), "shop: host 10.77.0.12 is unreachable\n");
    rig.power_off(2);
    for text in ["db has no ready node", "the gateway on host 10.77.0.12 does not serve"] {
        until_true(text, || told().contains(text));
    }
}

#[test]
fn a_gateway_survives_a_new_host_name_is_replaced_if_frozen_and_leaves_with_its_host() {
    let Some(rig) = Rig::start(2) else { return };
    let body = format!(
        "{}{}{DOMAIN}[ingress]\nhosts = ['10.77.0.11', '10.77.0.12']\n",
        rig.provider("own"),
        app("web", 1, &on(1))
    );
    let mut world = world(&rig, &body);
    world.expect(0, &["up", "--yes"]);
    let first = gateways(&rig, Some(2));
    rig.on_host(2, "hostname renamed");
    world.expect(0, &["restart", "web", "--rolling", "--yes"]);
    assert_eq!(pages(&rig), ["web-0 hello"; 2]);
    assert_eq!(gateways(&rig, Some(2)), first);

    rig.on_host(2, &format!("kill -STOP {}", first[0]));
    world.drive();
    until_true("it is replaced", || !gateways(&rig, Some(2)).contains(&first[0]));
    until_true("it serves", || pages(&rig) == ["web-0 hello"; 2]);
    world.stop_drivers();

    write(
        &world,
        &body.replace(&format!(", \"{}\"", Rig::target(2)), "").replace(", '10.77.0.12'", ""),
    );
    world.expect(0, &["up", "--yes"]);
    let keys = format!("grep -rl 'PRIVATE KEY' {}/.levelhead/gateway", rig.home(2).display());
    assert_eq!(sh(&rig, None, &keys), "");
    until_true("it has exited", || gateways(&rig, Some(2)).is_empty());
}

#[test]
fn a_site_without_a_gateway_is_not_converged() {
    let Some(rig) = Rig::start(0) else { return };
    let mut world = world(&rig, &(app("web", 1, "") + DOMAIN));
    world.expect(0, &["up", "--yes"]);
    kill(gateways(&rig, None)[0]);
    until_true("status says so", || world.status()["problems"][0]["kind"] == "gateway-down");
    until_true("another server has the port", || sh(&rig, None, "busybox httpd -p 80").is_empty());
    world.drive();
    assert_eq!(world.until_state("held")["is_site_down"], true);
    assert!(world.expect(72, &["up", "--yes"]).err.contains("no gateway serves the site"));
}

#[test]
fn the_plan_without_a_host_is_what_happens_when_it_loses_power() {
    let Some(mut rig) = Rig::start(2) else { return };
    let idle =
        |name: &str, more: &str| format!("[group.{name}]\nboot.command = 'sleep 600'\n{more}\n");
    let body = [
        rig.provider("own") + "replace_after = '1s'\n[volume.data]\nhost = '10.77.0.12'\n",
        "backup = { schedule = '@yearly', host = '10.77.0.11' }\n".to_owned(),
        idle("db", "provider = 'own'\nboot.volumes = ['data']"),
        idle("worker", "provider = 'own'\ncount = 2"),
        app("web", 1, &on(2)) + DOMAIN + "[ingress]\nhosts = ['10.77.0.11']\n",
    ];
    let mut world = world(&rig, &body.concat());
    world.drive();
    world.until_state("converged");
    world.until_written();
    assert!(world.expect(65, &["plan", "--without", "x"]).err.contains("10.77.0.11, 10.77.0.12"));
    let other = world.expect(0, &["plan", "--without", "10.77.0.11"]).out;
    for text in ["the ingress has no other host", "no backup yet", "its next backups fail"] {
        assert!(other.contains(text), "{other}");
    }
    let loss = world.json(&["plan", "--without", "10.77.0.12"]);
    let nodes = loss["nodes"].as_array().unwrap();
    let fates: Vec<_> = nodes.iter().map(|node| &node["fate"]).collect();
    assert_eq!(fates, ["waits-for-data", "no-room", "moves"], "{loss}");
    assert_eq!(
        loss["domains"],
        json!([{"domain": "a.test", "effect": "no-nodes", "group": "web"}])
    );
    assert_eq!(loss["volumes"][0]["is_lost"], true);

    rig.power_off(2);
    until_true("the run is as predicted", || {
        let status = world.status();
        let problems = status["problems"].as_array().into_iter().flatten();
        let down: Vec<_> = problems.filter_map(|problem| problem["group"].as_str()).collect();
        json!(down) == loss["groups_down"]
            && nodes.iter().all(|lost| {
                let found = node(&status, lost["slot"].as_str().unwrap());
                let host = lost["to"].as_str().unwrap_or("10.77.0.12");
                found["location"] == format!("own/{host}")
                    && found["ready"] == (lost["fate"] == "moves")
            })
    });
    let status = world.run(&["status"]).out;
    for (resource, condition) in [("volume.data", "unreachable"), ("service.web", "no nodes")] {
        let has_row = |row: &str| row.starts_with(resource) && row.contains(condition);
        assert!(status.lines().any(has_row), "{status}");
    }
}
