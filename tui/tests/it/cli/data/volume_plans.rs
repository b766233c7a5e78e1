//! Volumes in plans and in `status`, and the only ways in which one is deleted.

use std::{fs, path::PathBuf};

use serde_json::{Value, json};

use crate::support::world::{World, group, servers, until_true};

/// A group `db` that mounts the volume `data`, whose table has `keys`.
fn database(keys: &str) -> String {
    let group = servers("db", 1).replace("settle =", "volumes = [\"data\"]\nsettle =");
    format!("[volume.data]\n{keys}\n{group}")
}

fn volume(name: &str, keys: &str) -> String {
    format!("[volume.{name}]\nprovider = \"process\"\n{keys}\n")
}

fn resource(world: &World, id: &str) -> Value {
    let status = world.status();
    let mut all = status["resources"].as_array().into_iter().flatten();
    all.find(|it| it["id"] == id).cloned().unwrap_or_default()
}

/// Writes a file into a volume, and returns its path.
fn fill(world: &World, id: &str) -> PathBuf {
    let path = PathBuf::from(resource(world, id)["location"].as_str().unwrap()).join("rows");
    fs::write(&path, "1").unwrap();
    path
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}

#[test]
fn a_volume_outlives_its_nodes_until_its_deletion_is_confirmed() {
    let world = World::new(&database(""));
    let up = world.expect(0, &["up", "--yes"]);
    assert_has(&up.err, &["+ create volume.data", "Resources: 1 to create."]);
    let rows = fill(&world, "volume.data");
    let explained = world.expect(0, &["explain", "volume.data"]);
    assert_has(&explained.out, &["volume.data: ready", "used by             db"]);

    let refused = world.expect(71, &["volume", "delete", "data", "--yes"]);
    assert_has(&refused.err, &["db-0 uses it", "levelhead scale db=0"]);
    world.expect(65, &["volume", "delete", "nothing", "--yes"]);
    world.write(&database("access = \"per-slot\""));
    assert_has(&world.expect(71, &["plan"]).err, &["would have to move", "volume delete data"]);
    world.write(&database(""));

    world.expect(0, &["scale", "db=0", "--yes"]);
    world.expect(0, &["volume", "prune", "--yes"]);
    assert_has(
        &world.expect(0, &["down", "--yes"]).err,
        &["= keep volume.data", "kept volume data"],
    );
    assert_has(&world.expect(0, &["status"]).out, &["volume.data is kept", "volume delete data"]);
    // The hash of a plan without the deletion does not confirm one with it.
    let plain = world.json(&["down", "--dry-run"]);
    world.expect(70, &["volume", "delete", "data", "--confirm", plain["hash"].as_str().unwrap()]);
    let unconfirmed = world.expect(71, &["down", "--volumes"]);
    assert_has(&unconfirmed.err, &["- delete volume.data"]);
    assert!(rows.exists());
    assert_eq!(world.paste(unconfirmed.next()).code, 0);
    assert!(!rows.exists());
    assert_eq!(resource(&world, "volume.data"), Value::Null);
}

#[test]
fn a_reload_keeps_a_volume_that_only_a_person_can_reclaim() {
    let (web, tmp) = (servers("web", 0), volume("tmp", "reclaim = \"delete\""));
    let mut world = World::new(&format!("{web}{tmp}{}", volume("old", "")));
    world.expect(0, &["up", "--yes"]);
    let (reclaimed, pruned) = (fill(&world, "volume.tmp"), fill(&world, "volume.old"));
    world.write(&web);
    world.drive();
    until_true("the file is reloaded", || resource(&world, "volume.tmp")["status"] == "kept");
    let mut watch = world.spawn("watch", &["watch"]);
    let watched = || fs::read_to_string(world.dir().join("watch.out")).unwrap();
    until_true("the watch has its snapshot", || watched().contains("volume.old kept"));
    assert!(reclaimed.exists() && pruned.exists());

    let mut plan = world.json(&["plan"]);
    assert_eq!(
        (&plan["empty"], &plan["resources"][0]["action"]),
        (&json!(false), &json!("delete"))
    );
    fs::write(world.dir().join("plan.json"), plan.to_string()).unwrap();
    plan.as_object_mut().unwrap().remove("resources");
    fs::write(world.dir().join("hidden.json"), plan.to_string()).unwrap();
    world.expect(65, &["apply", "--plan", "hidden.json"]);
    world.expect(0, &["apply", "--plan", "plan.json"]);
    assert!(!reclaimed.exists() && pruned.exists());
    world.expect(0, &["volume", "prune", "--yes"]);
    assert!(!pruned.exists());
    until_true("the watch has the change", || watched().contains("volume.old gone"));
    watch.kill().unwrap();
    watch.wait().unwrap();
}

#[test]
fn a_change_of_resources_alone_is_planned_and_guarded() {
    let guardrail = "[[guardrail]]\ndeny = [\"destroy\"]\nreason = \"it is production\"\n";
    let file = |keys| format!("{}{}{guardrail}", servers("web", 0), volume("data", keys));
    let world = World::new(&file(""));
    world.expect(0, &["up", "--yes"]);
    let rows = fill(&world, "volume.data");
    world.write(&file("reclaim = \"delete\""));
    let plan = world.expect(2, &["plan", "--detailed-exitcode"]);
    assert_has(&plan.out, &["~ update volume.data", r#"~ reclaim: "keep" -> "delete""#]);
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["plan", "--detailed-exitcode"]);
    for words in [&["down", "--yes"][..], &["volume", "delete", "data", "--yes"]] {
        assert_has(&world.expect(71, words).err, &["would destroy volume.data"]);
    }
    assert!(rows.exists());
}

#[test]
fn deleting_a_lost_volume_creates_it_again_empty() {
    let world = World::new(&format!("{}{}", servers("web", 0), volume("data", "")));
    world.expect(0, &["up", "--yes"]);
    let rows = fill(&world, "volume.data");
    let directory = rows.parent().unwrap();
    fs::remove_dir_all(directory).unwrap();
    assert_eq!(resource(&world, "volume.data")["status"], "lost");
    assert_eq!(world.json(&["down", "--dry-run"])["resources"], Value::Null, "nothing is kept");
    let held = world.expect(72, &["up", "--yes"]);
    assert_has(&held.err, &["! held volume.data"]);
    assert_has(&held.err, &["volume restore data", "`levelhead volume delete data"]);
    assert_has(&world.paste(held.next()).out, &["lost"]);
    world.expect(0, &["volume", "delete", "data", "--yes"]);
    assert_eq!(resource(&world, "volume.data")["status"], "ready");
    assert!(directory.exists() && !rows.exists());
}

#[test]
fn a_later_change_withdraws_a_deletion_that_has_not_begun() {
    // The node ignores SIGTERM until the file `go` exists, so the deletion has to wait for it.
    let script =
        "trap '' TERM; until [ -e {volume:data}/go ]; do sleep 0.05; done; rm {volume:data}/go";
    let db = group("db", 1, &format!("[\"sh\", \"-c\", {script:?}]"));
    let db = db.replace("ports = [\"http\"]", "volumes = [\"data\"]");
    let mut world = World::new(&format!("[volume.data]\nreclaim = \"delete\"\n{db}"));
    world.drive();
    world.until_state("converged");
    let rows = fill(&world, "volume.data");
    world.expect(0, &["down", "--yes", "--detach"]);
    assert_eq!(resource(&world, "volume.data")["status"], "terminating");
    let up = world.expect(0, &["up", "--yes", "--detach"]);
    assert_has(&up.err, &["= keep volume.data  (its deletion is withdrawn)"]);
    fs::write(rows.with_file_name("go"), "").unwrap();
    world.until_state("converged");
    assert!(rows.exists());
}
