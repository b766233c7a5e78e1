//! `up` renews what a running driver has inherited.

use std::{
    fs,
    os::unix::{fs::PermissionsExt as _, net::UnixDatagram},
    path::PathBuf,
};

use serde_json::Value;

use crate::support::world::{World, kill, servers, until, until_true};

/// A group whose program is only in the `PATH` of [`extend_path`].
const NEEDS_PATH: &str =
    "[group.app]\ncount = 1\nboot.command = ['my-server']\nboot.settle = '50ms'\n";

/// Runs later commands with `variables`, each as `NAME=value`.
fn set(world: &mut World, variables: &[&str]) {
    world.run_under(["env"].iter().chain(variables).map(|word| (*word).to_owned()).collect());
}

fn extend_path(world: &mut World) {
    let program = world.dir().join("bin/my-server");
    fs::create_dir(program.parent().unwrap()).unwrap();
    fs::write(&program, "#!/bin/sh\nexec sleep 600\n").unwrap();
    fs::set_permissions(program, fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("PATH={}/bin:{}", world.dir().display(), std::env::var("PATH").unwrap());
    set(world, &[&path]);
}

fn driver(world: &World) -> (Value, Value) {
    let status = world.status();
    (status["driver"]["pid"].clone(), status["driver"]["fence"].clone())
}

#[test]
fn new_path_starts_the_held_node_and_restarts_no_other() {
    let mut world = World::new(&(servers("web", 1) + NEEDS_PATH));
    world.expect(72, &["up", "-d", "--yes"]);
    let ((pid, _), web) = (driver(&world), world.alive()["web-0"].clone());
    extend_path(&mut world);
    let done = world.expect(0, &["up", "-d", "--yes"]);
    assert!(done.err.contains("renewed the driver: PATH"), "{done:?}");
    assert_eq!((driver(&world).0, &world.alive()["web-0"]), (pid, &web));

    let before = driver(&world);
    world.expect(0, &["up", "-d", "--yes"]);
    assert_eq!(driver(&world), before, "a driver that is up to date is left alone");
    assert!(world.expect(0, &["down", "--yes"]).err.contains("stopped the background driver"));
}

#[test]
fn new_path_starts_the_held_node_without_a_driver() {
    let mut world = World::new(NEEDS_PATH);
    world.expect(72, &["up", "--yes"]);
    extend_path(&mut world);
    world.expect(0, &["up", "--yes"]);
}

#[test]
fn unit_keeps_its_process_and_gets_the_new_path_at_every_start() {
    let mut world = World::new(&servers("web", 1));
    let address = world.dir().join("notify");
    let manager = UnixDatagram::bind(&address).unwrap();
    let in_unit = format!("NOTIFY_SOCKET={}", address.display());
    set(&mut world, &[&in_unit]);
    let pid = world.drive();
    world.until_state("converged");
    extend_path(&mut world);
    world.expect(0, &["up", "--yes"]);
    world.write(&(servers("web", 1) + NEEDS_PATH));
    until_true("the new node runs", || world.status()["ready"] == 2);
    assert_eq!(driver(&world).0, pid);
    manager.set_nonblocking(true).unwrap();
    let mut message = [0; 4_096];
    while let Ok(length) = manager.recv(&mut message) {
        assert!(!message[..length].starts_with(b"STOPPING"));
    }

    world.stop_drivers();
    let old = world.pids()["app-0"];
    kill(old);
    set(&mut world, &[&in_unit]);
    world.drive();
    until_true("the node is back", || {
        world.alive().get("app-0").is_some_and(|it| !it.contains(&old))
    });
}

#[test]
fn secret_is_renewed_and_kept_when_a_command_lacks_it() {
    let mut world = World::new("");
    let seen = world.dir().join("seen");
    let command = format!("['sh', '-c', 'printenv KEY > {}; exec sleep 600']", seen.display());
    world.write(&format!("[group.app]\ncount = 1\n[group.app.boot]\ncommand = {command}\nsecret_env.KEY = 'env:MY_KEY'\n"));
    world.drive();
    set(&mut world, &["MY_KEY=first-value"]);
    world.expect(0, &["up", "--yes"]);
    set(&mut world, &["MY_KEY=second-value"]);
    assert!(!world.expect(0, &["up", "--yes"]).err.contains("second-value"));
    assert_eq!(fs::read_to_string(&seen).unwrap(), "second-value\n");

    let pids = world.pids();
    fs::remove_file(&seen).unwrap();
    set(&mut world, &[]);
    world.expect(0, &["up", "--yes"]);
    assert_eq!(world.pids(), pids);
    kill(pids["app-0"]);
    until_true("the next node has the new secret", || {
        fs::read_to_string(&seen).is_ok_and(|text| text == "second-value\n")
    });
}

#[test]
fn only_a_confirmed_plan_renews_the_providers() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    let (before, web) = (driver(&world), world.pids()["web-0"]);
    let other = "[provider.other]\nkind = 'process'\n[group.app]\ncount = 1\nprovider = 'other'\n\
                 boot.command = ['sleep', '600']\n";
    world.write(&(servers("web", 1) + other));
    let plan = world.json(&["plan"]);
    world.expect(70, &["apply", "--confirm", &"0".repeat(64)]);
    assert_eq!(driver(&world), before);
    world.expect(0, &["apply", "--confirm", plan["hash"].as_str().unwrap()]);
    assert_eq!((world.pids().len(), world.pids()["web-0"], driver(&world).0), (2, web, before.0));
    assert!(world.status()["file"]["problem"].is_null());
}

#[test]
fn plan_of_the_old_driver_is_valid_after_the_renewal() {
    let mut world = World::new(&servers("web", 1));
    world.write(&format!("confirm = 'manual'\n{}", servers("web", 1)));
    world.expect(0, &["up", "-d", "--yes"]);
    world.write(&format!("confirm = 'manual'\n{}{NEEDS_PATH}", servers("web", 1)));
    let plan = world.json(&["plan"]);
    extend_path(&mut world);
    world.expect(0, &["apply", "--confirm", plan["hash"].as_str().unwrap()]);
}

/// Lowering the retention needs a backup, which fails only once the plan is confirmed.
#[test]
fn driver_supervises_again_if_the_plan_is_refused_after_the_renewal() {
    let mut world = World::new(&servers("web", 1));
    world.expect(0, &["up", "-d", "--yes"]);
    let old = world.pids()["web-0"];
    fs::write(world.state().join("backups"), "").unwrap();
    world.write(&(servers("web", 1) + "[retention]\nevents.max_age = '1d'\n"));
    extend_path(&mut world);
    assert!(world.expect(66, &["up", "--yes"]).err.contains("renewed the driver"));
    kill(old);
    until_true("the node is back", || {
        world.alive().get("web-0").is_some_and(|it| !it.contains(&old))
    });
}

#[test]
fn driver_follows_a_project_that_has_moved() {
    let world = World::new("");
    let [old, new] = ["old", "new"].map(|name| world.dir().join(name));
    let file = |dir: &PathBuf| dir.join("cluster.toml").display().to_string();
    let text = format!(
        "run = 'it'\nuuid = '{}'\n[group.app]\nboot.command = ['sh', '-c', 'touch here; exec sleep 600']\n",
        world.uuid()
    );
    fs::create_dir(&old).unwrap();
    fs::write(file(&old), &text).unwrap();
    world.expect(0, &["up", "-d", "--yes", &file(&old)]);
    let pids = world.pids();
    fs::rename(&old, &new).unwrap();
    world.expect(0, &["up", "-d", "--yes", &file(&new)]);
    assert_eq!(world.pids(), pids);
    fs::remove_file(new.join("here")).unwrap();
    fs::write(file(&new), format!("confirm = 'auto'\n{text}count = 2\n")).unwrap();
    until("the new node runs in the new directory", || fs::metadata(new.join("here")).ok());
}
