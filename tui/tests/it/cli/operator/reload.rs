//! Reloading the config file: half-written content, comments, links and other paths.

use std::{fs, io::Write as _, os::unix::fs::symlink, path::Path, process::Stdio};

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, group, until, until_true};

fn sleepers(name: &str, count: u32) -> String {
    group(name, count, r#"["sleep", "600"]"#)
}

fn until_ready(world: &World, count: u32) -> Value {
    until("the nodes are ready", || {
        let view = world.status();
        let is_ready = view["state"] == "converged" && view["want"] == count;
        is_ready.then_some(view)
    })
}

fn until_waiting(world: &World) {
    until_true("the reload waits", || {
        world.status()["file"]["problem"].as_str().is_some_and(|text| text.contains("5 seconds"))
    });
}

/// Waits until the driver has read the file as it is now, and has journaled that.
fn until_read(world: &World) {
    let digest = driver::config::read(&world.file()).unwrap().digest;
    until_true("the driver has read the file", || {
        let mut reader = checkpoint::sqlite::reader::Reader::open(world.state()).unwrap();
        reader.recovered().unwrap().file_digest.as_ref() == Some(&digest)
    });
}

/// Points `link` at `target` in one step, as a deployment tool does.
fn switch(link: &Path, target: &str) {
    let new = link.with_file_name("switching");
    symlink(target, &new).unwrap();
    fs::rename(new, link).unwrap();
}

#[test]
fn half_written_file_destroys_nothing() {
    let whole = sleepers("web", 1) + &sleepers("db", 1);
    let partial = sleepers("web", 1) + &sleepers("db", 0);
    let mut world = World::new(&whole);
    world.drive();
    let generation = until_ready(&world, 2)["generation"].clone();
    let pids = world.pids();
    world.write(&partial);
    until_waiting(&world);
    world.write(&whole);
    assert_eq!(until_ready(&world, 2)["generation"], generation);
    assert_eq!(world.pids(), pids);

    // The same content is applied once it stops changing.
    world.write(&partial);
    until_ready(&world, 1);
    assert_eq!(world.pids().into_keys().collect::<Vec<_>>(), ["web-0"]);
}

#[test]
fn down_is_not_undone_by_a_reload_that_was_waiting() {
    let mut world = World::new(&sleepers("web", 2));
    world.drive();
    until_ready(&world, 2);
    world.write(&sleepers("web", 1));
    until_waiting(&world);
    world.expect(0, &["down", "FILE", "--yes"]);
    let view = world.status();
    assert_eq!((&view["want"], &view["file"]["problem"]), (&0.into(), &Value::Null));
}

#[test]
fn comments_and_formatting_reset_no_live_edit() {
    let body = sleepers("web", 2);
    let mut world = World::new(&body);
    world.expect(0, &["up", "FILE", "--yes"]);
    world.expect(0, &["scale", "web=1", "--file", "FILE", "--yes"]);
    world.write(&format!("# edited while no driver ran\n{body}"));
    world.drive();
    until_read(&world);
    world.write(&body.replace("count = 2", "count   = 0x2").replace("50ms", "50ms\" # \""));
    until_read(&world);
    world.end_driver(Signal::TERM);
    world.drive();
    until_ready(&world, 1);

    world.write(&sleepers("web", 3));
    until_ready(&world, 3);
}

/// Kubernetes mounts a `ConfigMap` as `cluster.toml -> ..data/cluster.toml`, and switches `..data`.
#[test]
fn driver_follows_a_switched_link_in_the_middle_of_the_path() {
    let mut world = World::new("");
    for count in 1..=3 {
        world.write(&sleepers("web", count));
        let release = world.dir().join(format!("release-{count}"));
        fs::create_dir(&release).unwrap();
        fs::rename(world.file(), release.join("cluster.toml")).unwrap();
    }
    let data = world.dir().join("..data");
    switch(&data, "release-1");
    symlink("..data/cluster.toml", world.file()).unwrap();
    world.drive();
    until_ready(&world, 1);
    switch(&data, "release-2");
    until_ready(&world, 2);
    switch(&data, world.dir().join("release-3").to_str().unwrap());
    until_ready(&world, 3);

    // The file behind the links is edited in place, and written back without replacing them.
    let target = world.dir().join("release-3/cluster.toml");
    let text = fs::read_to_string(&target).unwrap();
    fs::write(&target, text.replace("count = 3", "count = 4")).unwrap();
    until_ready(&world, 4);
    world.expect(0, &["scale", "web=5", "--file", "FILE", "--yes"]);
    world.expect(0, &["export", "FILE", "--write"]);
    assert!(world.file().is_symlink());
    assert!(fs::read_to_string(target).unwrap().contains("count = 5"));
}

#[test]
fn plan_says_when_the_run_was_applied_from_another_path() {
    let mut world = World::new(&sleepers("web", 1));
    world.expect(0, &["up", "FILE", "--yes"]);
    let original = world.file().display().to_string();
    assert!(!world.expect(0, &["plan", "./cluster.toml"]).out.contains("last applied"));

    world.use_config_copy();
    let note = format!("last applied from {original}");
    assert!(world.expect(0, &["plan", "FILE"]).out.contains(&note));
    assert!(world.expect(0, &["down", "FILE", "--dry-run"]).out.contains(&note));
    assert_eq!(world.json(&["plan", "FILE"])["last_applied_from"], original);
    assert!(world.expect(0, &["up", "FILE", "--yes"]).err.contains(&note));
    assert!(!world.expect(0, &["plan", "FILE"]).out.contains("last applied"));
}

#[test]
fn after_down_only_a_confirmed_plan_brings_the_file_up() {
    let mut world = World::new(&sleepers("web", 2));
    world.expect(0, &["up", "FILE", "--yes"]);
    world.expect(0, &["down", "FILE", "--yes"]);
    assert!(world.expect(0, &["status", "FILE"]).out.contains("next: levelhead up"));
    world.drive();
    until_ready(&world, 0);
    world.end_driver(Signal::TERM);

    let mut console = world.command(&["console", "FILE", "--accessible"]);
    let asked = world.dir().join("asked.err");
    console.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(fs::File::create(&asked).unwrap());
    let mut console = console.spawn().unwrap();
    until_true("it asks", || fs::read_to_string(&asked).unwrap().contains("Apply this plan?"));
    assert!(world.status()["driver"].is_null() && world.alive().is_empty());

    console.stdin.as_mut().unwrap().write_all(b"apply\n").unwrap();
    until_ready(&world, 2);
    console.kill().unwrap();
    console.wait().unwrap();
}
