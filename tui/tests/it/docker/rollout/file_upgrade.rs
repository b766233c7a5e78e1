//! `file upgrade` on a running fleet of containers, and credentials inside a container's arguments.

use std::fs;

use crate::{
    docker::support::fleet::{Fleet, group, provider},
    support::world::until_true,
};

#[test]
fn upgrade_replaces_no_container_and_variables_then_work() {
    let command = r#"["sh", "-c", "echo \"$0\" | tr a-z A-Z; exec sleep 3600", "${DB_PASSWORD}!"]"#;
    let Some(mut fleet) = Fleet::of_version_1(&(provider("") + &group("web", 1, command, "")))
    else {
        return;
    };
    fleet.world.expect(0, &["up", "--yes", "FILE"]);
    fleet.world.drive();
    let before = fleet.ids();
    fleet.world.expect(0, &["file", "upgrade", "FILE"]);
    fleet.world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(fleet.ids(), before);
    assert!(fleet.world.status()["file"]["problem"].is_null());

    fs::write(fleet.world.dir().join(".env"), "DB_PASSWORD=hunter2\n").unwrap();
    let text = fs::read_to_string(fleet.world.file()).unwrap().replace("$${", "${");
    fleet.world.write_raw(&format!("env_file = \".env\"\n{text}"));
    fleet.world.expect(0, &["up", "--yes", "FILE"]);
    until_true("the container prints its argument", || {
        fleet.world.run(&["logs", "web-0", "--file", "FILE"]).out.contains("HUNTER2!")
    });
    fleet.world.expect(0, &["down", "--yes", "FILE"]);
}
