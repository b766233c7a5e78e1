//! A cut link, a reboot, a changed host key, and a host that never returns.

use rustix::process::Signal;
use serde_json::json;

use super::support::{STATEFUL, STATELESS, group, listed, running_on};
use crate::{
    ssh::support::Rig,
    support::world::{node, until, until_true},
};

#[test]
fn cut_link_keeps_nodes_until_replace_after_and_stops_old_copies() {
    let Some(rig) = Rig::start(2) else { return };
    let liveness =
        "policy.probes.liveness = { http = \"/\", interval = \"300ms\", timeout = \"300ms\" }";
    let groups = group("db", 2, STATEFUL) + &group("web", 4, &format!("{STATELESS}{liveness}"));
    let mut world = rig.world(&format!("{}{groups}", rig.provider("own")));
    world.drive();
    world.until_state("converged");
    let (before, there) = (world.pids(), running_on(&rig, &world, 2));
    assert_eq!(there, ["db-1", "web-1", "web-3"]);

    rig.cut(2);
    let view = world.until_state("held");
    assert_eq!((&view["ready"], &view["holds"]), (&json!(3), &json!([])), "{view}");
    let since = format!("unreachable host {} (since 20", Rig::address(2));
    for words in [&["status"][..], &["explain", "web-1"]] {
        let out = world.expect(0, words).out;
        assert!(out.contains(&since) && out.contains("Unreachable"), "{out}");
    }
    assert!(world.expect(0, &["top", "web-1"]).out.contains("unknown"));
    let done = world.expect(72, &["scale", "web=5", "--yes"]);
    assert!(done.next().contains("host list"), "{done:?}");
    assert_eq!(running_on(&rig, &world, 1), ["db-0", "web-0", "web-2", "web-4"]);
    assert_eq!(world.pids()["web-1"], before["web-1"]);

    // `web-3` is scaled away, and `web-1` is replaced. `db-1` has data, so it stays.
    let groups = groups.replace("count = 4", "count = 3");
    world.write(&format!("{}replace_after = \"1s\"\n{groups}", rig.provider("own")));
    until_true("web-1 is replaced", || {
        running_on(&rig, &world, 1) == ["db-0", "web-0", "web-1", "web-2"]
    });
    world.until_state("held");
    assert_eq!(listed(&world, 2)["old_copies"], json!(["web-1", "web-3"]));
    assert_eq!(running_on(&rig, &world, 2), there);

    world.until_written();
    world.end_driver(Signal::KILL);
    rig.reconnect(2);
    world.drive();
    let view = world.until_state("converged");
    assert_eq!((running_on(&rig, &world, 2), &view["orphans"]), (vec!["db-1".into()], &json!([])));
    assert_eq!(world.pids()["db-1"], before["db-1"]);
    assert!(world.events().iter().all(|event| event["kind"] != "hold"), "{:?}", world.events());
}

#[test]
fn rebooted_host_gets_its_nodes_back_and_a_changed_key_stops_nothing() {
    let Some(mut rig) = Rig::start(2) else { return };
    let mut world = rig.world(&format!("{}{}", rig.provider("own"), group("db", 2, STATEFUL)));
    world.drive();
    world.until_state("converged");
    let before = world.pids();

    rig.reboot(2);
    until_true("db-1 runs on its host again", || running_on(&rig, &world, 2) == ["db-1"]);
    world.until_state("converged");
    let rebooted = world.pids();
    assert!(rebooted["db-0"] == before["db-0"] && rebooted["db-1"] != before["db-1"]);

    rig.change_key(2);
    until("the host key is reported", || {
        let why = listed(&world, 2)["unreachable"]["why"].as_str()?.to_owned();
        why.contains("key").then_some(())
    });
    assert_eq!(node(&world.until_state("held"), "db-1")["ready"], false);
    rig.trust_keys();
    world.until_state("converged");
    assert_eq!(world.pids(), rebooted);
}

#[test]
fn down_waits_for_a_dead_host_until_it_is_forgotten() {
    let Some(mut rig) = Rig::start(2) else { return };
    let body = format!("{}{}", rig.provider("own"), group("web", 2, STATELESS));
    let (world, dead) = (rig.world(&body), Rig::address(2));
    world.expect(0, &["up", "--yes"]);
    let refused = world.expect(71, &["host", "forget", &dead, "--yes"]);
    assert!(refused.next().contains("host drain"), "{refused:?}");

    rig.power_off(2);
    let done = world.expect(72, &["down", "--yes"]);
    assert!(done.err.contains(&format!("unreachable host {dead}")), "{done:?}");
    assert!(world.alive().is_empty());
    assert!(world.paste(done.next()).out.contains(&format!("host forget {dead}")));

    let without = body.replace(&format!(", \"{}\"", Rig::target(2)), "");
    world.write(&without);
    let refused = world.expect(71, &["up", "--yes"]);
    assert!(refused.err.contains(&format!("host forget {dead}")), "{refused:?}");
    let done = world.expect(0, &["host", "forget", &dead, "--yes"]);
    assert!(done.err.contains("until that host reaches the others: web-1"), "{done:?}");
    world.expect(0, &["up", "--yes"]);
    assert_eq!(running_on(&rig, &world, 1), ["web-0", "web-1"]);
}

#[test]
fn nodes_of_a_forgotten_host_are_replaced_and_their_successors_can_be_removed() {
    let Some(mut rig) = Rig::start(2) else { return };
    let mut world = rig.world(&format!("{}{}", rig.provider("own"), group("web", 2, STATELESS)));
    world.drive();
    world.until_state("converged");
    rig.power_off(2);
    world.until_state("held");
    world.expect(0, &["host", "forget", &Rig::address(2), "--yes"]);
    assert_eq!(running_on(&rig, &world, 1), ["web-0", "web-1"]);
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn job_that_starts_as_its_host_dies_runs_on_another() {
    let Some(mut rig) = Rig::start(2) else { return };
    let job = "[group.digest]\ncount = 1\nprovider = 'own'\nkind = 'job'\nschedule = 'manual'\n\
               boot.command = 'true'\n";
    let mut world = rig.world(&format!("{}{job}{STATELESS}", rig.provider("own")));
    world.drive();
    world.until_state("converged");
    rig.power_off(1);
    world.expect(0, &["run", "digest", "--yes"]);
    assert!(world.events().iter().all(|event| event["kind"] != "hold"), "{:?}", world.events());
}

#[test]
fn new_host_that_is_slow_to_log_in_delays_only_its_own_nodes() {
    let Some(rig) = Rig::start(2) else { return };
    let gate = rig.dir().join("gate");
    let (slow, shown) = (Rig::address(2), gate.display());
    // The first contact asks each host for its platform.
    let (home, wait) = (rig.home(2), format!("until [ -e {shown} ]; do sleep 0.1; done"));
    let script = format!("[ \"$HOME\" != {} ] || {wait}; exec /bin/uname \"$@\"", home.display());
    rig.set_program("uname", &script);
    let mut world = rig.world(&(rig.provider("own") + &group("web", 2, STATELESS)));
    world.drive();
    until_true("the first host has its node", || running_on(&rig, &world, 1) == ["web-0"]);
    let waits = format!("still connecting to host {slow}");
    until_true("status names the slow host", || world.run(&["status"]).out.contains(&waits));

    std::fs::write(gate, "").unwrap();
    world.until_state("converged");
    assert_eq!(running_on(&rig, &world, 2), ["web-1"]);
}
