//! Version 2 uses an image's `ENTRYPOINT`, and its `HEALTHCHECK` decides readiness.

use std::process::Command;

use rustix::process::Signal;
use serde_json::json;

use super::support::{derive_image, down, inspect, shell, sleeper, write};
use crate::{
    docker::support::fleet::{Fleet, IMAGE},
    support::world::until_true,
};

#[test]
fn a_node_is_ready_only_while_it_is_healthy() {
    let Some(mut fleet) = Fleet::new("") else { return };
    let changes =
        "ENTRYPOINT [\"env\"]\nHEALTHCHECK --interval=300ms --retries=1 CMD test -e /tmp/ok";
    let image = derive_image(&fleet, &format!("levelhead-test/{}", fleet.world.uuid()), changes);
    let checked = |name: &str, more: &str| sleeper(name, more).replace("IMAGE", &image);
    let body = "[provider.docker]\nnetworks = ['none']\n".to_owned()
        + &checked("db", "")
        + &checked(
            "probed",
            "boot.healthcheck.interval = '1h'\npolicy.probes.readiness.exec = 'true'",
        )
        + &sleeper("web", "after = { db = 'ready' }");
    write(&fleet.world, &body);
    fleet.world.drive();
    let is_ready = |slot: &str| {
        let view = fleet.world.status();
        view["nodes"].as_array().unwrap().iter().any(|it| it["slot"] == slot && it["ready"] == true)
    };
    let shows = |text: &str| fleet.world.run(&["status", "FILE"]).out.contains(text);
    until_true("the probe decides for its group", || is_ready("probed-0"));
    until_true("the failed check is shown", || shows("health check failed with status 1"));
    assert!(!is_ready("db-0") && !fleet.nodes().contains_key("web-0"));
    assert_eq!(inspect(&fleet, "db-0")["Config"]["Entrypoint"], json!(["env"]));

    shell(&fleet, "db-0", "touch /tmp/ok");
    until_true("the dependent starts", || is_ready("web-0"));
    assert_eq!(fleet.world.events_of("probe", "web-0"), [json!(null); 0], "{IMAGE} has no check");
    assert!(!fleet.world.events_of("probe", "db-0").is_empty());
    shell(&fleet, "db-0", "rm /tmp/ok");
    until_true("the node is unready again", || !is_ready("db-0"));
    down(&fleet);
    fleet.untag(&image);
}

/// The engine calls a container unhealthy from a pause until its next check.
#[test]
fn a_container_stays_ready_after_the_pause_of_a_backup_and_resumes_after_a_kill() {
    let Some(mut fleet) = Fleet::new("") else { return };
    let body = "[provider.docker]\nnetworks = ['none']\n[volume.data]\n\
        [group.db]\nshape.image = 'IMAGE'\nboot.init = true\nboot.volumes = ['data:/data']\n\
        boot.workdir = '/data'\nboot.healthcheck = { command = 'true', interval = '2s' }\n\
        boot.command = ['sh', '-c', 'head -c 9000000 /dev/zero >m; while :; do echo >>a; echo >>z; done']\n";
    write(&fleet.world, body);
    fleet.world.drive();
    fleet.world.until_state("converged");
    let state = |fleet: &Fleet| {
        let id = fleet.ids().remove("db-0").unwrap();
        fleet.ask(fleet.docker.inspect_container(&id, None)).unwrap().state.unwrap()
    };
    let pid = state(&fleet).pid;
    let probe_events = fleet.world.events_of("probe", "db-0");

    fleet.world.expect(0, &["volume", "backup", "data", "data.tar"]);
    let length = |file: &str| {
        let mut tar = Command::new("tar");
        tar.args(["-xOf", "data.tar", file]).current_dir(fleet.world.dir());
        tar.output().unwrap().stdout.len()
    };
    assert!(length("data/z") > 0 && length("data/a") - length("data/z") <= 1);

    let mut backup = fleet.world.spawn("backup", &["volume", "backup", "data", "again.tar"]);
    while state(&fleet).paused != Some(true) && backup.try_wait().unwrap().is_none() {}
    fleet.world.end_driver(Signal::KILL);
    drop(backup.kill());
    backup.wait().unwrap();
    until_true("the container runs", || state(&fleet).paused == Some(false));

    // A new driver asks the engine for the container's health at once.
    fleet.world.drive();
    fleet.world.until_state("converged");
    assert_eq!(fleet.world.events_of("probe", "db-0"), probe_events);
    assert_eq!(state(&fleet).pid, pid);
    down(&fleet);
}
