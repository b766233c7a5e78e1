//! The data of a volume survives updates, losses and deletions of the run.

use std::{fs, os::unix::fs::MetadataExt as _, path::Path, process::Command};

use serde_json::json;

use super::support::{directory, fill_with_everything, idlers, listed, run, snapshot_names, tree};
use crate::support::world::{World, node, until};

const REDIS: &str = r#"
[volume.data]
reclaim = "backup-then-delete"
[group.db]
count = 1
boot.command = "redis-server --port {port} --dir {volume:data} --appendonly yes"
boot.volumes = ["data"]
boot.verify = [{ command = "test -w {volume:data}" }]
boot.settle = "50ms"
policy.hooks.pre_start = { command = "test -w {volume:data}" }
policy.probes.readiness = { exec = "test -d {volume:data}/appendonlydir", interval = "1s", timeout = "1s" }
"#;

fn redis(world: &World, words: &[&str]) -> String {
    until("Redis answers", || {
        let endpoint = node(&world.status(), "db-0")["endpoint"].as_str()?.to_owned();
        let port = endpoint.rsplit(':').next()?;
        let done = Command::new("redis-cli").args(["-e", "-p", port]).args(words).output().unwrap();
        done.status.success().then(|| String::from_utf8(done.stdout).unwrap().trim().to_owned())
    })
}

#[test]
fn redis_data_is_saved_restored_and_never_replaced_by_an_empty_volume() {
    if !Path::new("/usr/bin/redis-server").exists() {
        return crate::skip::missing("redis-server");
    }
    let user = if rustix::process::geteuid().is_root() { "boot.user = '4242'" } else { "" };
    // The volume of another user is renamed into /var/lib, so it must start on that disk.
    let project = tempfile::tempdir_in("/var/tmp").unwrap();
    let state = project.path().join("state");
    let mut world = World::at(project, state, &format!("{REDIS}{user}"));
    world.drive();
    world.until_state("converged");
    redis(&world, &["set", "k", "first"]);
    let saved = world.json(&["volume", "snapshot", "data"]);
    assert!(saved["unchanged"] == true || saved["writers_paused"] == true, "{saved}");
    assert_eq!(
        world.json(&["volume", "snapshot", "data", "good", "--stop"])["writers_stopped"],
        true
    );
    run(&world, 65, "volume snapshot data good");
    redis(&world, &["set", "k", "second"]);
    assert!(run(&world, 71, "volume restore data good").err.contains("in use by db-0"));
    run(&world, 0, "volume restore data good --stop");
    assert_eq!(redis(&world, &["get", "k"]), "first");

    world.stop_drivers();
    run(&world, 0, "stop db --yes");
    let dir = directory(&world, "data");
    fs::remove_dir_all(&dir).unwrap();
    assert_eq!(listed(&world, "data")["status"], "lost");
    assert_ne!(world.run(&["start", "db", "--yes", "--timeout", "2s"]).code, 0);
    assert!(!dir.exists() && world.alive().is_empty());
    run(&world, 0, "volume restore data before-restore-1");
    run(&world, 0, "up --yes");
    assert_eq!(redis(&world, &["get", "k"]), "second");

    assert!(run(&world, 0, "down --volumes --yes").err.contains("snapshots are kept"));
    assert!(!dir.exists());
    assert_eq!(
        snapshot_names(&world, "data"),
        ["snapshot-1", "good", "before-restore-1", "before-delete-1"]
    );
    run(&world, 0, "volume restore data before-delete-1");
    run(&world, 0, "up --yes");
    assert_eq!(redis(&world, &["get", "k"]), "second");
    run(&world, 0, "down --volumes --yes");
}

#[test]
fn each_slot_keeps_its_copy_and_a_backup_carries_it_to_another_run() {
    let world = World::new(&format!("[volume.data]\naccess = 'per-slot'\n{}", idlers(2)));
    run(&world, 0, "up --yes");
    let dir = directory(&world, "data").join("db-1");
    fill_with_everything(&dir);
    let content = tree(&dir);
    run(&world, 0, "scale db=1 --yes");
    assert_eq!(listed(&world, "data")["slots"], json!(["db-0", "db-1"]));
    run(&world, 0, "volume backup data all.tar");
    run(&world, 65, "volume backup data all.tar");
    let backup = world.dir().join("all.tar");
    assert_eq!(backup.metadata().unwrap().mode() & 0o777, 0o600);

    fs::remove_dir_all(&dir).unwrap();
    assert_eq!(listed(&world, "data")["lost_slots"], json!(["db-1"]));
    run(&world, 0, "volume restore data all.tar --slot db-1");
    assert_eq!(tree(&dir), content);

    // This run has no UUID, and has never been up.
    let other = World::new("");
    other.write_raw(&format!("run = 'other'\n[volume.data]\nname = 'here'\n{}", idlers(1)));
    fs::copy(backup, other.dir().join("all.tar")).unwrap();
    assert!(run(&other, 65, "volume restore data all.tar").err.contains("choose one with --slot"));
    let here = other.dir().join("here");
    fs::create_dir_all(here.join("foreign")).unwrap();
    assert!(run(&other, 65, "volume restore data all.tar --slot db-1").err.contains("external"));
    fs::remove_dir(here.join("foreign")).unwrap();
    run(&other, 0, "volume restore data all.tar --slot db-1");
    run(&other, 0, "up --yes");
    run(&other, 0, "down --yes");
    assert_eq!(tree(&here), content);
}

#[test]
fn shared_volume_is_still_shared_after_the_rollback_of_an_update_that_dropped_it() {
    let world = World::new("");
    let write = |keys: &str| {
        let uuid = world.uuid();
        world.write_raw(&format!("run = 'it'\nuuid = '{uuid}'\n[group.web]\ncount = 2\n{keys}"));
    };
    write(
        "boot.command = 'sleep 3600'\nboot.volumes = ['files']\n[volume.files]\naccess = 'shared'",
    );
    world.expect(0, &["up", "--yes"]);
    write("boot.command = 'false'\nboot.settle = '3s'");
    world.expect(72, &["up", "--yes"]);
    let scaled = world.run(&["scale", "web=3", "--yes"]);
    assert!(!scaled.err.contains("cannot share"), "{scaled:?}");
    assert_eq!(world.status()["want"], 3, "{scaled:?}");
}
