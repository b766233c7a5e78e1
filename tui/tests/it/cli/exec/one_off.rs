//! `levelhead run GROUP -- COMMAND`.

use std::{
    fs,
    process::{Child, Stdio},
};

use rustix::process::Signal;

use super::checks;
use crate::support::world::{World, code, ended, group, node, send, servers, until_true};

/// Starts a command in `group` that runs until the file `done` exists.
fn begin(world: &World, group: &str) -> Child {
    let done = world.dir().join("done");
    let script = format!("echo began; until [ -e {} ]; do sleep 0.05; done", done.display());
    let child = world.spawn("long", &["run", group, "--", "sh", "-c", &script]);
    let printed = || fs::read_to_string(world.dir().join("long.out")).unwrap();
    until_true("the command runs", || printed() == "began\n");
    child
}

fn finish(world: &World, mut child: Child) {
    fs::write(world.dir().join("done"), "").unwrap();
    assert_eq!(code(ended(&mut child)), 0);
}

#[test]
fn a_command_runs_without_a_driver_while_its_group_crashes() {
    let file = "[group.web]\ncount = 1\nboot.command = ['false']\nboot.settle = '1m'\n\
        boot.env.MODE = 'prod'\nboot.secret_env.TOKEN = 'cmd:echo canary'\n\
        policy.restart.attempts = 1\n";
    let world = World::new(file);
    world.expect(72, &["up", "--yes"]);
    checks::one_off(&world);
    let done = world.expect(0, &["run", "web", "--", "printenv", "MODE", "TOKEN"]);
    assert_eq!(done.out, "prod\ncanary\n");

    // The second command of a pipeline uses the driver of the first, or the other way round.
    let mut first = world.command(&["run", "web", "--", "echo", "piped"]);
    let mut first = first.stdout(Stdio::piped()).spawn().unwrap();
    let mut second = world.command(&["run", "web", "--", "cat"]);
    let second = second.stdin(first.stdout.take().unwrap()).output().unwrap();
    assert_eq!((second.status.code(), second.stdout.as_slice()), (Some(0), &b"piped\n"[..]));
    assert_eq!(code(ended(&mut first)), 0);
    assert!(world.alive().is_empty());
    world.expect(65, &["run", "nope", "--", "true"]);
    world.expect(64, &["run", "web", "--dry-run", "--", "true"]);
}

#[test]
fn a_node_that_cannot_start_is_reported_and_removed() {
    let file = "[group.web]\ncount = 0\nboot.command = ['true']\nboot.secret_env.A = 'file:none'\n";
    let world = World::new(file);
    world.expect(0, &["up", "--yes"]);
    let done = world.expect(69, &["run", "web", "--", "true"]);
    assert!(done.err.contains("did not run") && done.err.contains("file:none"), "{done:?}");
    assert_eq!(world.paste(done.next()).code, 0);
    assert_eq!(world.status()["nodes"], serde_json::json!([]));
}

#[test]
fn the_node_gets_no_traffic_and_neither_disturbs_nor_suffers_a_deploy() {
    let file = |count, settle: &str| {
        let web = servers("web", count).replace("50ms", settle);
        web + "[service.web]\ngroup = 'web'\n"
            + &group("peer", 0, "['true']")
                .replace("[group.peer.policy]", "env.PEERS = '{nodes:web}'\n[group.peer.policy]")
    };
    let mut world = World::new(&file(1, "50ms"));
    world.drive();
    world.until_state("converged");
    let command = begin(&world, "web");
    let peers = world.expect(0, &["run", "peer", "--", "printenv", "PEERS"]).out;
    assert_eq!(peers.split(',').count(), 1, "{peers}");
    assert!(world.expect(0, &["status"]).out.contains("1 of 1 nodes of web ready"));
    assert_eq!(world.status()["file"]["differs"], serde_json::json!([]));

    world.write(&file(2, "2s"));
    until_true("the file is applied", || !node(&world.status(), "web-1").is_null());
    let mut scale = world.spawn("scale", &["scale", "web=3", "--yes"]);
    until_true("the change is accepted", || !node(&world.status(), "web-2").is_null());
    world.expect(0, &["run", "peer", "--", "true"]);
    assert_eq!(code(ended(&mut scale)), 0);
    world.expect(0, &["up", "--yes"]);
    finish(&world, command);
}

#[test]
fn the_node_is_removed_when_its_client_or_its_driver_is_killed() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    let is_removed = |world: &World| world.leases() == ["web-0.1"] && world.alive().len() == 1;
    let mut client = begin(&world, "web");
    send(&client, Signal::KILL);
    ended(&mut client);
    until_true("the driver removes the node", || is_removed(&world));

    let mut client = begin(&world, "web");
    world.end_driver(Signal::KILL);
    assert_eq!(code(ended(&mut client)), 69);
    assert!(!is_removed(&world));
    world.drive();
    until_true("the next driver removes the node", || is_removed(&world));
}

#[test]
fn a_single_writer_volume_is_borrowed_only_from_a_stopped_node() {
    let file = "[volume.data]\n[group.db]\ncount = 1\nboot.volumes = ['data']\nboot.settle = '50ms'\n\
        boot.env.ROWS = '{volume:data}/rows'\n\
        boot.command = ['sh', '-c', 'echo row >> $ROWS; exec sleep 600']\n";
    let mut world = World::new(file);
    world.drive();
    world.until_state("converged");
    let rows = ["run", "db", "--", "sh", "-c", "cat $ROWS"];
    let refused = world.expect(71, &rows);
    assert_eq!(world.paste(&format!("{} --yes", refused.next())).code, 0);
    assert_eq!(world.expect(0, &rows).out, "row\n");

    let command = begin(&world, "db");
    world.expect(71, &rows);
    let held = world.expect(72, &["start", "db", "--yes"]);
    assert!((held.out + &held.err).contains("volume data, which db-run-0 has"));
    assert!(!world.alive().contains_key("db-0"));
    finish(&world, command);
    until_true("the owner starts", || world.alive().contains_key("db-0"));
}

#[test]
fn the_node_is_removed_if_its_provider_cannot_run_commands() {
    let file = "[provider.cloud]\nkind = 'exec'\nprogram = ['sh', 'cloud.sh', '.']\n\
        [group.vm]\ncount = 0\nprovider = 'cloud'\nboot.command = ['serve']\n";
    let world = World::new(file);
    fs::create_dir(world.dir().join("instances")).unwrap();
    fs::write(world.dir().join("cloud.sh"), include_str!("../../support/cloud.sh")).unwrap();
    world.expect(0, &["up", "--yes"]);
    let done = world.expect(65, &["run", "vm", "--", "true"]);
    assert!(done.err.contains("does not support exec"), "{done:?}");
    assert_eq!(world.status()["nodes"], serde_json::json!([]));
}
