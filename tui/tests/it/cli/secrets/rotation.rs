//! `up` gives a changed secret to the services that use it, and the old one stays redacted.

use std::{fs, os::unix::fs::PermissionsExt as _};

use crate::support::world::{World, kill, until_true};

/// `web` prints its secret and fails with a bad one. `job` has the same, and `other` has none.
fn world(secret: &str) -> World {
    let world = World::new("");
    let seen = world.dir().join("seen");
    world.write(&format!(
        "env_file = '.env'\n\
         [group.web]\nboot.secret_env.KEY = '{secret}'\npolicy.restart.initial = '10ms'\n\
         boot.command = ['sh', '-c', 'echo has $KEY; echo $KEY > {}; [ $KEY != bad-51c8 ] && exec sleep 86389']\n\
         [group.job]\nkind = 'job'\nboot.secret_env.KEY = '{secret}'\nboot.command = ['true']\n\
         [group.other]\nboot.command = ['sleep', '86389']\n",
        seen.display()
    ));
    set(&world, "first-7f3a");
    world.expect(0, &["up", "--yes"]);
    world
}

fn set(world: &World, value: &str) {
    fs::write(world.dir().join(".env"), format!("KEY={value}\n")).unwrap();
    let key = world.dir().join("key");
    fs::write(&key, value).unwrap();
    fs::set_permissions(key, fs::Permissions::from_mode(0o600)).unwrap();
}

fn until_node_has(world: &World, value: &str) {
    until_true(value, || {
        fs::read_to_string(world.dir().join("seen")).is_ok_and(|seen| seen.trim() == value)
    });
}

#[test]
fn up_replaces_only_the_services_whose_secret_has_changed() {
    for (secret, has_driver) in [("env:KEY", false), ("file:key", true), ("cmd:cat key", true)] {
        let mut world = world(secret);
        if has_driver {
            world.drive();
        }
        let before = world.pids();

        set(&world, "second-9b2e");
        let plan = world.run(&["plan"]).out;
        assert!(
            plan.contains("+ new value of secret: ") && plan.contains("replace web-0"),
            "{plan}"
        );
        assert!(!plan.contains("job-0") && !plan.contains("9b2e"), "{plan}");

        world.expect(0, &["up", "--yes"]);
        until_node_has(&world, "second-9b2e");
        assert_eq!(world.pids()["other-0"], before["other-0"]);
        assert_eq!(world.json(&["plan"])["empty"], true, "{secret}");
    }
}

#[test]
fn a_bad_secret_fails_the_deploy_and_the_old_one_returns_without_a_driver() {
    let world = world("env:KEY");
    set(&world, "bad-51c8");
    for _ in 0..2 {
        world.expect(72, &["up", "--yes"]);
        until_node_has(&world, "first-7f3a");
    }

    set(&world, "second-9b2e");
    world.expect(0, &["up", "--yes"]);
    until_node_has(&world, "second-9b2e");
}

#[test]
fn an_old_secret_is_redacted_until_its_logs_are_gone() {
    let mut world = world("env:KEY");
    until_node_has(&world, "first-7f3a");
    set(&world, "second-9b2e");

    assert_eq!(world.expect(0, &["logs", "web-0"]).out, "has [redacted]\n");
    world.drive();
    assert_eq!(world.expect(0, &["logs", "web-0"]).out, "has [redacted]\n");
    world.stop_drivers();

    world.expect(0, &["down", "--yes"]);
    assert!(!world.state().join("node-secrets.json").exists());
}

#[test]
fn a_node_without_a_record_stays_until_its_secret_changes_again() {
    let world = world("env:KEY");
    let before = world.pids();
    fs::remove_file(world.state().join("node-secrets.json")).unwrap();

    set(&world, "second-9b2e");
    world.expect(0, &["up", "--yes"]);
    assert_eq!(world.pids(), before);

    set(&world, "third-1e8f");
    world.expect(0, &["up", "--yes"]);
    until_node_has(&world, "third-1e8f");
}

#[test]
fn a_node_that_has_restarted_with_the_new_secret_is_not_replaced() {
    let mut world = world("file:key");
    world.drive();
    set(&world, "second-9b2e");
    kill(world.pids()["web-0"]);
    until_node_has(&world, "second-9b2e");

    world.until_state("converged");
    assert_eq!(world.json(&["plan"])["empty"], true);
}
