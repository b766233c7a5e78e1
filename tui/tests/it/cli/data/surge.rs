//! Two attempts of a slot never share a data directory.
//!
//! Only version 1 lets a group with slot data surge.

use super::writer::{crash, rows, writers};
use crate::support::world::{World, until_true};

const SURGE: &str = "policy.update = { max_surge = 1, observation = '0s' }";

#[test]
fn candidate_starts_empty_and_its_data_is_promoted() {
    let world = World::of_version_1(&writers(1, "v1", "", SURGE));
    world.expect(0, &["up", "FILE", "--yes"]);
    world.write(&writers(1, "v2", "", SURGE));
    let up = world.expect(0, &["up", "FILE", "--yes"]);
    assert!(up.err.contains("starts with empty data"), "{up:?}");
    assert!(up.err.contains("kept data of db-0 (set aside by an update)"), "{up:?}");
    crash(&world);
    assert_eq!((rows(&world, "db-0"), rows(&world, "db-0.v2")), ("v1".into(), "v2 v2".into()));
}

/// `db-0` is updated. The candidate of `db-1` fails, so both are rolled back.
#[test]
fn failed_update_leaves_every_slot_with_its_old_data() {
    let world = World::of_version_1(&writers(2, "v1", "", SURGE));
    world.expect(0, &["up", "FILE", "--yes"]);
    world.write(&writers(2, "v2", "test {index} = 0 || exit 1;", SURGE));
    world.expect(72, &["up", "FILE", "--yes"]);
    world.expect(0, &["down", "FILE", "--yes"]);
    world.write(&writers(2, "v3", "", SURGE));
    world.expect(0, &["up", "FILE", "--yes"]);
    let all = ["db-0", "db-0.v2", "db-1", "db-1.v2"].map(|name| rows(&world, name));
    assert_eq!(all, ["v1 v1 v3", "v2", "v1 v3", "v2"]);
}

#[test]
fn down_during_a_surge_keeps_the_old_data() {
    let slow = "policy.update = { max_surge = 1, observation = '5m', progress_deadline = '30m' }";
    let mut world = World::of_version_1(&writers(1, "v1", "", slow));
    world.drive();
    world.until_state("converged");
    world.write(&writers(1, "v2", "", slow));
    until_true("the candidate runs", || rows(&world, "db-0.v2") == "v2");
    world.stop_drivers();
    world.expect(0, &["down", "FILE", "--yes"]);
    world.write(&writers(1, "v3", "", ""));
    world.expect(0, &["up", "FILE", "--yes"]);
    assert_eq!(rows(&world, "db-0"), "v1 v3");
}

#[test]
fn served_node_keeps_data_that_only_its_script_names() {
    let world = World::of_version_1("");
    for version in ["v1", "v2", "v3"] {
        world.write_raw(&format!(
            "run = 'it'\nuuid = '{}'\n[service.db]\n[group.db]\ncount = 1\n\
             boot.command = ['sh', '-c', 'echo {version} >> $LEVELHEAD_DATA/rows; \
             exec busybox httpd -f -p 127.0.0.1:{{port}}']\n\
             policy.probes.readiness = {{ http = '/', statuses = '200-499' }}\n",
            world.uuid()
        ));
        world.expect(0, &["up", "FILE", "--yes"]);
    }
    until_true("all versions wrote to one directory", || rows(&world, "db-0") == "v1 v2 v3");
}
