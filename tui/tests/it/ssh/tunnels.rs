//! Traffic between the hub and hosts on which everything listens on loopback only.

use std::fs;

use rustix::process::Signal;

use super::support::Rig;
use crate::support::world::{node, until_true};

const WEB: &str = "127.0.0.1:8080";

fn file(rig: &Rig, version: u32) -> String {
    let provider = rig.provider("own");
    format!(
        r#"{provider}
[group.db]
count = 1
boot = {{ command = ["{{levelhead}}", "node", "--port", "{{port}}"], ports = ["http"], settle = "50ms" }}
[service.db]

[group.web]
count = 2
provider = "own"
boot.command = ["{{levelhead}}", "node", "--port", "{{port}}"]
boot.ports = ["http"]
boot.settle = "50ms"
boot.env = {{ VERSION = "{version}", DB = "{{service:db}}" }}
policy.update = {{ mode = "rolling", max_surge = 1 }}
policy.probes.readiness = {{ http = "/", port = "http", interval = "2s", timeout = "2s" }}
policy.probes.liveness = {{ http = "/", port = "http", interval = "2s", timeout = "2s", failures = 2 }}
[service.web]
listen = "{WEB}"

[group.peer]
count = 2
provider = "own"
boot = {{ command = ["{{levelhead}}", "node", "--port", "{{port}}"], ports = ["http"], env = {{ PEERS = "{{nodes:peer}}" }} }}
join = {{ mode = "agent" }}
"#
    )
}

fn variable(pid: i32, name: &str) -> String {
    let all = fs::read_to_string(format!("/proc/{pid}/environ")).unwrap();
    let value = all.split('\0').find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
    value.unwrap().to_owned()
}

#[test]
fn services_and_agents_work_through_an_update_a_dead_driver_and_a_cut_link() {
    let Some(rig) = Rig::start(2) else { return };
    let mut world = rig.world(&file(&rig, 1));
    world.drive();
    world.expect(0, &["up", "--yes", "FILE"]);
    let pid = |world: &crate::support::world::World, slot: &str| world.alive()[slot][0];
    let hosts: Vec<_> = ["peer-0", "peer-1"].map(|it| rig.host_of(pid(&world, it))).into();
    assert!(hosts.contains(&Some(1)) && hosts.contains(&Some(2)), "{hosts:?}");

    let load = rig.load(WEB);
    let before = world.alive();
    world.write(&file(&rig, 2));
    world.expect(0, &["up", "--yes", "FILE"]);
    let after = world.alive();
    assert!(before["web-0"] != after["web-0"] && before["web-1"] != after["web-1"]);
    assert_eq!(rig.tunnel_ports(), 4);

    let all_connect = || {
        let web = ["web-0", "web-1"].map(|slot| after[slot][0]);
        let peers = ["peer-0", "peer-1"].map(|slot| after[slot][0]);
        let sees_peers = |pid: i32| {
            let list = variable(pid, "PEERS");
            list.split(',').map(|it| rig.get(rig.host_of(pid), it)).eq(["peer-0", "peer-1"])
        };
        web.into_iter().all(|pid| rig.get(rig.host_of(pid), &variable(pid, "DB")) == "db-0")
            && peers.into_iter().all(sees_peers)
    };
    world.end_driver(Signal::KILL);
    assert!(all_connect(), "tunnels outlive the driver");
    world.drive();
    world.until_state("converged");
    assert!(load.finish() > 1);

    rig.cut(1);
    until_true("the dead connection is noticed", || rig.tunnel_ports() < 4);
    rig.reconnect(1);
    until_true("the tunnels are open again", || rig.tunnel_ports() == 4 && all_connect());
    let view = world.until_state("converged");
    assert_eq!(world.alive(), after, "a cut link restarts nothing: {}", node(&view, "web-0"));

    world.expect(0, &["down", "--yes", "FILE"]);
    assert_eq!(rig.tunnel_ports(), 0);
    for host in [1, 2] {
        until_true("only sshd listens", || rig.on_host(host, "ss -Hltn").lines().count() == 1);
    }
}

#[test]
fn direct_addresses_need_no_tunnel() {
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world(&format!(
        r#"{}addresses = "direct"
[group.web]
count = 1
provider = "own"
boot = {{ command = ["busybox", "httpd", "-f", "-p", "{{port}}", "-h", "{}"], ports = ["http"], settle = "50ms" }}
policy.probes.readiness = {{ http = "/", port = "http", interval = "200ms" }}
[service.web]
listen = "{WEB}"
"#,
        rig.provider("own"),
        rig.home(1).display()
    ));
    fs::write(rig.home(1).join("index.html"), "direct").unwrap();
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!((rig.get(None, WEB).as_str(), rig.tunnel_ports()), ("direct", 0));
    assert!(world.expect(0, &["status", "FILE"]).out.contains(&Rig::address(1)));
}
