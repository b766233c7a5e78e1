//! Maintenance without a driver: refusals suggest a fix, and `--json` always prints JSON.

use std::{fs, os::unix::fs::PermissionsExt as _};

use crate::support::world::{World, servers};

fn up() -> World {
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes"]);
    world
}

#[test]
fn unwritable_directory_is_refused_by_every_writer() {
    let world = up();
    let hash = world.json(&["journal", "compact"])["hash"].as_str().unwrap().to_owned();
    let chmod =
        |mode| fs::set_permissions(world.state(), fs::Permissions::from_mode(mode)).unwrap();
    chmod(0o500);
    for words in
        [&["journal", "compact", "--confirm", &hash][..], &["token", "add", "a"], &["doctor"]]
    {
        let done = world.expect(66, words);
        assert!(done.next().contains("chmod 0700"), "{done:?}");
    }
    chmod(0o700);
}

#[test]
fn preview_checks_the_named_backup() {
    let world = up();
    let compact = ["journal", "compact", "--backup", "new.db"];
    let made = world.paste(world.expect(66, &compact).next());
    let restore = world.paste(made.next());
    assert_eq!(restore.code, 0, "{restore:?}");
    world.expect(0, &compact);
    world.expect(0, &["down", "--yes"]);
    world.expect(71, &compact);
}

#[test]
fn json_flag_prints_json() {
    let world = up();
    assert!(world.json(&["init", "--uuid"])["uuid"].is_string());
    let reported = world.json(&["journal", "export", "rows"]);
    let rows = fs::read_to_string(world.dir().join("rows")).unwrap();
    assert_eq!(reported["rows"], rows.lines().count());
}

#[test]
fn older_journal_is_migrated_when_the_run_is_locked() {
    let world = up();
    let (present, old) = (world.state().join("journal.db"), world.dir().join("old.db"));
    world.expect(0, &["down", "--yes"]);
    // The first schema never changes, whatever later ones do.
    let conn = rusqlite::Connection::open(&old).unwrap();
    conn.execute_batch(include_str!(
        "../../../../../checkpoint/sqlite/src/schema/0001_journal.sql"
    ))
    .unwrap();
    conn.execute("ATTACH ?1 AS present", [present.to_str().unwrap()]).unwrap();
    conn.execute_batch(
        "CREATE TABLE migration AS SELECT * FROM present.migration WHERE version = 1;
         PRAGMA application_id = 0x4c764864; PRAGMA user_version = 1;",
    )
    .unwrap();
    drop(conn);
    fs::rename(old, present).unwrap();
    for words in [&["status"][..], &["up", "--dry-run"]] {
        assert!(world.expect(66, words).next().contains("levelhead up"));
    }
    assert!(world.expect(0, &["up", "--yes"]).err.contains("from schema 1"));
    assert_eq!(world.pids().len(), 1);
}
