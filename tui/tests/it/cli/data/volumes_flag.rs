//! `--volumes` deletes the data that its plan lists, and no other.

use std::fs;

use serde_json::json;

use super::writer::{dir, rows, writers};
use crate::support::world::World;

#[test]
fn only_the_data_of_removed_slots_is_deleted() {
    let other = writers(1, "w", "", "").replace("group.db", "group.web");
    let world = World::new(&(writers(3, "v1", "", "") + &other));
    let all = || ["db-0", "db-1", "db-2", "web-0"].map(|name| rows(&world, name));
    world.expect(0, &["up", "FILE", "--yes"]);
    let scaled = world.expect(0, &["scale", "db=2", "--yes"]);
    assert!(scaled.err.contains("kept data of db-2: directory "), "{scaled:?}");
    assert_eq!(all(), ["v1", "v1", "v1", "w"]);

    let scaled = world.expect(0, &["scale", "db=1", "--volumes", "--yes"]);
    assert_eq!(scaled.err.matches("delete data of db-").count(), 2, "{scaled:?}");
    assert_eq!(all(), ["v1", "", "", "w"]);
    world.expect(0, &["rm", "db", "--volumes", "--yes"]);
    assert_eq!(all(), ["", "", "", "w"]);
    world.expect(0, &["rm", "web", "--yes"]);
    world.expect(0, &["rm", "web", "--volumes", "--yes"]);
    assert_eq!(all(), [""; 4]);
}

#[test]
fn deletion_needs_a_confirmation_of_the_same_list() {
    let world = World::new(&writers(1, "v1", "", ""));
    world.expect(0, &["up", "FILE", "--yes"]);
    let keeping = world.json(&["down", "FILE", "--dry-run"]);
    world
        .expect(70, &["down", "FILE", "--volumes", "--confirm", keeping["hash"].as_str().unwrap()]);
    world.expect(0, &["down", "FILE", "--yes"]);
    world.expect(71, &["down", "FILE", "--volumes"]);
    world.expect(64, &["down", "FILE", "--volumes", "--yes", "--detach"]);

    let plan = world.json(&["down", "FILE", "--volumes", "--dry-run"]);
    let location = format!("directory {}", dir(&world, "db-0").display());
    assert_eq!(plan["delete_data"], json!([{ "slot": "db-0", "location": location }]));
    fs::create_dir(dir(&world, "db-7")).unwrap();
    fs::write(dir(&world, "db-7").join("rows"), "late").unwrap();
    world.expect(70, &["down", "FILE", "--volumes", "--confirm", plan["hash"].as_str().unwrap()]);
    assert_eq!((rows(&world, "db-0"), rows(&world, "db-7")), ("v1".into(), "late".into()));

    let refused = world.expect(71, &["down", "FILE", "--volumes"]);
    assert_eq!(world.paste(refused.next()).code, 0);
    assert!(!dir(&world, "db-0").exists() && !dir(&world, "db-7").exists());
}

#[test]
fn directory_that_the_user_linked_is_used_and_never_deleted() {
    let world = World::new(&writers(1, "v1", "", ""));
    let disk = world.dir().join("disk");
    fs::create_dir(&disk).unwrap();
    fs::create_dir_all(dir(&world, "")).unwrap();
    std::os::unix::fs::symlink(&disk, dir(&world, "db-0")).unwrap();
    world.expect(0, &["up", "FILE", "--yes"]);
    world.expect(0, &["down", "FILE", "--volumes", "--yes"]);
    assert_eq!(fs::read_to_string(disk.join("rows")).unwrap(), "v1\n");
}

#[test]
fn target_of_a_link_is_kept_and_the_command_says_so() {
    let world = crate::support::world::World::new(&crate::support::world::group(
        "db",
        1,
        r#"["sleep", "600"]"#,
    ));
    let (disk, data) = (world.dir().join("disk"), world.state().join("providers/process/data"));
    world.expect(0, &["up", "FILE", "--yes"]);
    world.expect(0, &["down", "FILE", "--yes"]);
    std::fs::create_dir(&disk).unwrap();
    std::fs::write(disk.join("rows"), "accounts").unwrap();
    std::os::unix::fs::symlink(&disk, data.join("db-0")).unwrap();
    let reported = world.expect(0, &["down", "FILE", "--yes", "--volumes"]).err;
    assert!(
        reported.contains("deleted the link") && reported.contains("disk is kept"),
        "{reported}"
    );
    assert!(disk.join("rows").exists() && !data.join("db-0").is_symlink());
}
