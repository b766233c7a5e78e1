//! Traffic between hosts, with and without the driver's machine.

use super::support::{app, gateways, on, sh, world};
use crate::{
    ssh::support::Rig,
    support::world::{World, until, until_true},
};

/// `web` on the first host asks `db` on the second, through its service and by its own address.
pub(super) fn site(rig: &Rig) -> World {
    let uses = "boot.env.BACKEND = '{service:db},{nodes:db}'\nafter = { db = 'ready' }";
    let (web, db) = (app("web", 1, &(on(1) + uses)), app("db", 1, &on(2)));
    let ingress = "[service.db]\n[service.web]\ndomains = ['a.test']\ntls = false\n[ingress]\nhosts = ['10.77.0.11', '10.77.0.12']\n";
    world(rig, &format!("{}{web}{db}{ingress}", rig.provider("own")))
}

/// The page through the ingress of each host, as that host sees it.
pub(super) fn pages(rig: &Rig) -> [String; 2] {
    [1, 2].map(|host| sh(rig, Some(host), "curl -sS -m 20 -H 'Host: a.test' 127.0.0.1"))
}

pub(super) const PAGES: [&str; 2] = ["web-0 hello db-0 hello db-0 hello"; 2];

#[test]
fn hosts_reach_each_other_without_the_driver_and_a_stranger_reaches_nothing() {
    let Some(rig) = Rig::start(2) else { return };
    let world = site(&rig);
    let up = world.expect(0, &["up", "--yes"]).err;
    assert!(!up.contains("warning"), "{up}");

    let greet = format!(
        "echo own/10.77.0.12 | openssl s_client -quiet -connect 10.77.0.12:7437 -servername {}",
        world.uuid()
    );
    let refused = sh(&rig, None, &greet);
    assert!(refused.contains("certificate required"), "{refused}");
    let new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=x -keyout x.key -out x.pem";
    let refused = sh(&rig, None, &format!("{new}; {greet} -cert x.pem -key x.key"));
    assert!(refused.contains("alert"), "{refused}");

    sh(&rig, None, "ip addr del 10.77.0.1/24 dev br0");
    assert_eq!(pages(&rig), PAGES);
    sh(&rig, None, "ip addr add 10.77.0.1/24 dev br0");
    world.expect(0, &["down", "--yes"]);
    until_true("the gateways have exited", || {
        [1, 2].iter().all(|host| gateways(&rig, Some(*host)).is_empty())
    });
}

#[test]
fn requests_on_their_way_to_a_host_that_goes_silent_get_another_node() {
    let Some(rig) = Rig::start(2) else { return };
    let ingress =
        "[service.web]\ndomains = ['a.test']\ntls = false\n[ingress]\nhosts = ['10.77.0.11']\n";
    let world = world(&rig, &(rig.provider("own") + &app("web", 2, "provider = 'own'") + ingress));
    world.expect(0, &["up", "--yes"]);
    // The first requests leave an open connection to the second host, which a later one then uses.
    let ask = "curl -sS -m 60 -w '\\n' -H 'Host: a.test' '10.77.0.11/[1-4]'";
    let pages = sh(&rig, None, &format!("{ask}; ip link set v2 down; {ask}"));
    rig.reconnect(2);
    assert!(pages.contains("web-0") && pages.contains("web-1"), "{pages}");
    assert_eq!(pages.matches("hello").count(), 8, "{pages}");
}

#[test]
fn firewall_between_hosts_is_named_and_tunnels_carry_the_traffic() {
    let Some(rig) = Rig::start(2) else { return };
    let firewall = |rule: &str| {
        for (host, other) in [(1, 2), (2, 1)] {
            rig.on_host(host, &format!("ip route {rule} unreachable {}", Rig::address(other)));
        }
    };
    firewall("add");
    let mut world = site(&rig);
    let up = world.expect(0, &["up", "--yes"]).err;
    assert!(up.contains("host 10.77.0.11 cannot reach host 10.77.0.12 at 10.77.0.12:7437"), "{up}");
    assert!(up.contains("allow TCP port 7437"), "{up}");
    assert_eq!(pages(&rig), PAGES);

    world.drive();
    firewall("del");
    until_true("the warning is gone", || !world.expect(0, &["status"]).out.contains("tunnels"));
    world.stop_drivers();
    sh(&rig, None, "ip addr del 10.77.0.1/24 dev br0");
    assert_eq!(pages(&rig), PAGES);
    sh(&rig, None, "ip addr add 10.77.0.1/24 dev br0");
}

#[test]
fn host_whose_sshd_forbids_forwarding_is_named() {
    let Some(rig) = Rig::start(1) else { return };
    let key = rig.dir().join("id.pub");
    let allowed = std::fs::read_to_string(&key).unwrap();
    std::fs::write(key, format!("no-port-forwarding {allowed}")).unwrap();
    let unprobed = "[group.api]\nprovider = 'own'\nboot.command = 'sleep 600'\nboot.ports = ['http']\n\
                    policy.probes.readiness.exec = ['true']\n[service.api]\n";
    let mut world = world(&rig, &(rig.provider("own") + unprobed));
    assert!(world.expect(0, &["up", "--yes"]).err.contains("refuses SSH forwarding"));
    assert_eq!(world.status()["problems"][0]["kind"], "forwarding-refused");
    super::support::write(&world, &(rig.provider("own") + unprobed + &app("web", 1, &on(1))));
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    let status = until("the cause is shown", || {
        Some(world.expect(0, &["status"]).out).filter(|it| it.contains("forbids forwarding"))
    });
    assert!(status.contains("AllowTcpForwarding yes"), "{status}");
}

#[test]
fn an_update_waits_for_an_ingress_without_ssh_but_not_for_a_dead_one() {
    let Some(mut rig) = Rig::start(2) else { return };
    let provider = rig.provider("own");
    let body = |edit: u32| {
        let web = app("web", 1, &format!("{}boot.env.EDIT = {edit}", on(2)));
        format!(
            "{provider}{web}[service.web]\ndomains = ['a.test']\ntls = false\n[ingress]\nhosts = ['10.77.0.11', '10.77.0.12']\n"
        )
    };
    let world = world(&rig, &body(1));
    world.expect(0, &["up", "--yes"]);
    let page = |rig: &Rig| sh(rig, Some(1), "curl -fsS -m 20 -H 'Host: a.test' 127.0.0.1");
    let before = page(&rig);
    rig.stop_sshd(1);
    super::support::write(&world, &body(2));
    let held = world.expect(72, &["up", "--yes"]);
    assert!(held.err.contains("host 10.77.0.11, whose gateway still serves"), "{held:?}");
    assert_eq!(page(&rig), before);
    rig.power_off(1);
    world.expect(0, &["up", "--yes"]);
}
