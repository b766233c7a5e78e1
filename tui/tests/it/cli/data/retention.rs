//! A slot's data directory outlives its attempts.

use std::{fs, os::unix::fs::PermissionsExt as _};

use serde_json::Value;

use super::writer::{crash, dir, rows, writers};
use crate::support::world::{World, group};

#[test]
fn data_survives_a_crash_an_update_a_rollback_and_down() {
    let world = World::new(&writers(1, "v1", "", ""));
    world.expect(0, &["up", "FILE", "--yes"]);
    assert_eq!(dir(&world, "db-0").metadata().unwrap().permissions().mode() & 0o777, 0o700);
    crash(&world);
    world.write(&writers(1, "v2", "", ""));
    assert!(!world.expect(0, &["up", "FILE", "--yes"]).err.contains("empty data"));
    world.write(&writers(1, "bad", "exit 1;", ""));
    world.expect(72, &["up", "FILE", "--yes"]);
    // The failing revision may be tried more than once.
    let kept_rows = rows(&world, "db-0");
    assert!(
        kept_rows.starts_with("v1 v1 v2 bad ") && kept_rows.ends_with(" bad v2"),
        "{kept_rows}"
    );

    let down = world.expect(0, &["down", "FILE", "--yes"]);
    let kept = format!("kept data of db-0: directory {}\n", dir(&world, "db-0").display());
    assert!(down.err.contains(&kept), "{down:?}");
    world.write(&writers(1, "v3", "", ""));
    world.expect(0, &["up", "FILE", "--yes"]);
    assert_eq!(rows(&world, "db-0"), format!("{kept_rows} v3"));
}

#[test]
fn empty_data_directory_is_removed_with_its_node() {
    let world = World::new(&group("db", 1, r#"["sleep", "600"]"#));
    world.expect(0, &["up", "FILE", "--yes"]);
    assert!(dir(&world, "db-0").is_dir());
    let down = world.expect(0, &["down", "FILE", "--yes"]);
    assert!(!down.err.contains("kept") && !dir(&world, "db-0").exists(), "{down:?}");
}

/// Release 0.1 recorded no data set in a lease, and its processes worked in the lease directory.
#[test]
fn files_in_a_lease_of_the_first_release_become_the_data_of_its_slot() {
    let world = World::new(&writers(1, "v1", "", ""));
    world.expect(0, &["up", "FILE", "--yes"]);
    let lease = world.state().join("providers/process/db-0.1");
    let mut owner: Value =
        serde_json::from_slice(&fs::read(lease.join("owner.json")).unwrap()).unwrap();
    owner.as_object_mut().unwrap().remove("data").unwrap();
    fs::write(lease.join("owner.json"), owner.to_string()).unwrap();
    fs::remove_dir_all(dir(&world, "db-0")).unwrap();
    fs::write(lease.join("rows"), "old\n").unwrap();
    fs::write(lease.join("server.log"), "").unwrap();

    crash(&world);
    assert_eq!(rows(&world, "db-0"), "old v1");
    let names = fs::read_dir(dir(&world, "db-0")).unwrap();
    let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> = names.filter(|name| !name.starts_with("up-")).collect();
    names.sort();
    assert_eq!(names, ["rows", "server.log"]);
}
