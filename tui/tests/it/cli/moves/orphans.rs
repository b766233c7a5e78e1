//! `orphans list`, `destroy` and `adopt`, and automatic cleanup.

use std::fs;

use serde_json::Value;

use super::support::{CLOUD, expect, fault, instances, instances_dir, refused, with_cloud, words};
use crate::support::world::{World, group, until_true};

fn vms(count: u32) -> String {
    format!(
        "[group.vm]\ncount = {count}\nprovider = \"cloud\"\n\
         boot = {{ command = [\"serve\"], settle = \"50ms\" }}\n"
    )
}

/// Scales with each of `counts`, and then restores the journal from before that.
fn forget(world: &World, counts: &[&str]) {
    expect(world, 0, "up --yes");
    world.expect(0, &["journal", "backup", "before.db"]);
    for counts in counts {
        expect(world, 0, &format!("scale {counts} --yes"));
    }
    let shown = world.json(&["journal", "restore", "before.db"]);
    let hash = shown["hash"].as_str().unwrap();
    world.expect(0, &["journal", "restore", "before.db", "--confirm", hash]);
}

fn listed(world: &World) -> Vec<Value> {
    world.json(&words("orphans list"))["orphans"].as_array().unwrap().clone()
}

fn plant(world: &World, slot: &str, number: u32) {
    let new = world.dir().join("cloud/planted");
    fs::create_dir(&new).unwrap();
    fs::write(new.join("slot"), slot).unwrap();
    fs::write(new.join("fence"), "1").unwrap();
    let name = format!("00000000-0000-4000-8000-00000000000{number}");
    fs::rename(new, instances_dir(world).join(name)).unwrap();
}

#[test]
fn processes_are_adopted_or_destroyed_with_and_without_a_driver() {
    for driven in [false, true] {
        let mut world = World::new(&group("web", 1, r#"["sleep", "86391"]"#));
        forget(&world, &["web=2", "web=1", "web=4"]);
        let pids = world.pids();
        if driven {
            world.drive();
        }
        until_true("all are orphans", || listed(&world).len() >= 3);
        let last = listed(&world).pop().unwrap();
        assert_eq!((&last["lease"], last["created_at"].is_u64()), (&"web-3.1".into(), true));
        refused(&world, 65, "orphans destroy web-9 --yes", "there is no orphan `web-9`");
        refused(&world, 71, "orphans adopt web-1 --yes", "its slot is not declared");

        expect(&world, 72, "orphans destroy web-3.1 --yes");
        assert!(!world.alive().contains_key("web-3"));
        expect(&world, 72, "scale web=3 --yes");
        expect(&world, 72, "orphans adopt web-1 --yes");
        let plan = expect(&world, 0, "orphans destroy --all --dry-run").out;
        assert!(plan.contains("Destroys web-2.1") && plan.contains("1 to create"), "{plan}");
        expect(&world, 0, "orphans destroy --all --yes");
        let now = world.pids();
        assert_eq!((now.len(), now["web-0"], now["web-1"]), (3, pids["web-0"], pids["web-1"]));
        assert_ne!(now["web-2"], pids["web-2"]);
        assert_eq!(listed(&world), Vec::<Value>::new());
        expect(&world, 0, "down --yes");
        assert!(world.alive().is_empty());
    }
}

#[test]
fn orphan_of_another_revision_can_only_be_destroyed() {
    let world = World::new(&group("web", 1, r#"["sleep", "86391"]"#));
    expect(&world, 0, "up --yes");
    let old = world.pids()["web-0"];
    let shown = world.json(&["journal", "quarantine"]);
    world.expect(0, &["journal", "quarantine", "--confirm", shown["hash"].as_str().unwrap()]);
    world.write(&group("web", 1, r#"["sleep", "86392"]"#));
    expect(&world, 72, "up --yes");
    refused(&world, 71, "orphans adopt --all --yes", "another revision");
    expect(&world, 0, "orphans destroy web --yes");
    assert_ne!(world.pids()["web-0"], old);
}

#[test]
fn plan_covers_the_exact_leases_and_absence_is_confirmed() {
    let world = with_cloud(&vms(1));
    expect(&world, 0, "up --yes");
    // One is beside a node, and one belongs to no declared group.
    plant(&world, "vm-0", 1);
    let hash = world.json(&words("orphans destroy --all --dry-run"))["hash"].clone();
    plant(&world, "old-0", 2);
    let stale =
        world.run(&words(&format!("orphans destroy --all --confirm {}", hash.as_str().unwrap())));
    assert!(stale.err.contains("does not match"), "{stale:?}");
    refused(&world, 71, "orphans adopt vm-0 --yes", "already has a node");

    fault(&world, "kept");
    let mut command = world.spawn("destroy", &words("orphans destroy --all --yes"));
    until_true("a destroy is repeated, because the lease still exists", || {
        let calls = fs::read_to_string(world.dir().join("cloud/calls")).unwrap();
        calls.matches("destroy-lease").count() > 2
    });
    command.kill().unwrap();
    command.wait().unwrap();
    assert_eq!(instances(&world).len(), 3);
    fault(&world, "none");
    expect(&world, 0, "up --yes");
    assert_eq!(instances(&world), ["vm-0"]);
    assert_eq!(listed(&world), Vec::<Value>::new());
}

#[test]
fn cleanup_needs_the_key_and_the_identity_of_the_run() {
    let mut world = with_cloud(&vms(1));
    forget(&world, &["vm=2"]);
    plant(&world, "vm-7", 1);
    world.drive();
    let calls = |world: &World| fs::read_to_string(world.dir().join("cloud/calls")).unwrap();
    let after_listings = |world: &World| {
        let before = calls(world).matches("list-owned").count();
        until_true("it lists again", || calls(world).matches("list-owned").count() > before + 3);
    };
    after_listings(&world);
    assert_eq!(instances(&world), ["vm-0", "vm-1", "vm-7"]);
    world.write(&format!("{CLOUD}{}[orphans]\ndestroy_after = \"300ms\"\n", vms(1)));
    until_true("the run's own orphan is gone", || instances(&world) == ["vm-0", "vm-7"]);
    after_listings(&world);
    assert_eq!(instances(&world), ["vm-0", "vm-7"]);
    assert!(world.events_of("claim", "vm-1")[0].to_string().contains("destroy_after"));
}
