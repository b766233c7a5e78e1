//! Cordons and drains.

use std::process::Command;

use super::support::{STATEFUL, STATELESS, group, listed, running_on};
use crate::{ssh::support::Rig, support::world::until_true};

#[test]
fn drain_keeps_update_limits_and_leaves_data_in_place() {
    let Some(rig) = Rig::start(2) else { return };
    let surge = "policy.update = { max_surge = 1, max_unavailable = 0 }";
    let groups = group("db", 1, STATEFUL) + &group("web", 4, &format!("{STATELESS}{surge}"));
    let (mut world, first) = (rig.world(&(rig.provider("own") + &groups)), Rig::address(1));
    world.drive();
    world.until_state("converged");
    assert_eq!(running_on(&rig, &world, 1).len(), 3);
    world.expect(0, &["exec", "db-0", "--", "touch", "precious"]);

    let unknown = world.expect(65, &["host", "cordon", "nowhere", "--yes"]);
    assert!(unknown.err.contains(&first), "{unknown:?}");
    let before = world.pids();
    let socket = world.state().join("control.sock").display().to_string();
    world.expect(0, &["--attach", &socket, "host", "cordon", &format!("own/{first}"), "--yes"]);
    assert_eq!((world.pids(), &listed(&world, 1)["placement"]), (before, &"cordoned".into()));
    let refused = world.expect(71, &["host", "drain", &first, "--yes"]);
    assert!(refused.err.contains("db-0") && refused.err.contains("--abandon-data"), "{refused:?}");

    let plan = world.expect(0, &["host", "drain", &first, "--abandon-data", "--dry-run"]);
    assert!(plan.out.contains("3 to replace"), "{plan:?}");
    let mut drain = world.spawn("drain", &["host", "drain", &first, "--abandon-data", "--yes"]);
    until_true("the drain ends", || {
        let view = world.status();
        assert_eq!(view["groups"][1]["ready"], 4, "{view}");
        drain.try_wait().unwrap().is_some()
    });
    assert!(drain.wait().unwrap().success());
    assert_eq!(running_on(&rig, &world, 2).len(), 5);
    assert!(running_on(&rig, &world, 1).is_empty());
    let found = Command::new("find").arg(rig.home(1)).args(["-name", "precious"]).output();
    assert!(!found.unwrap().stdout.is_empty(), "the data is kept");

    // The drain outlasts the driver and an edit of the file.
    world.stop_drivers();
    world.write(&(rig.provider("own") + &groups.replace("count = 4", "count = 5")));
    world.expect(0, &["up", "--yes"]);
    assert_eq!(listed(&world, 1)["placement"], "drained");
    world.expect(0, &["host", "uncordon", &first, "--yes"]);
    world.expect(0, &["scale", "web=6", "--yes"]);
    assert_eq!(running_on(&rig, &world, 1), ["web-5"]);

    let mount = "boot.volumes = [\"files\"]\nboot.env.DIR = \"{volume:files}\"";
    let volume = format!("[volume.files]\nprovider = \"own\"\nhost = \"{first}\"\n");
    world.write(&(rig.provider("own") + &volume + &group("store", 1, mount)));
    world.expect(0, &["up", "--yes"]);
    let refused = world.expect(71, &["host", "drain", &first, "--abandon-data", "--yes"]);
    assert!(refused.err.contains("mounts volume `files`"), "{refused:?}");
    world.expect(0, &["exec", "store-0", "--", "sh", "-c", "echo saved >$DIR/row"]);
    assert!(refused.err.contains(&format!("volume move files {}", Rig::address(2))), "{refused:?}");
    world.expect(0, &["volume", "move", "files", &Rig::address(2), "--abandon-data", "--yes"]);
    // The file still names the first host.
    world.expect(0, &["up", "--yes"]);
    assert_eq!(
        world.expect(0, &["exec", "store-0", "--", "sh", "-c", "cat $DIR/row"]).out,
        "saved\n"
    );
    let copies = || {
        let found =
            Command::new("find").args([rig.home(1), rig.home(2)]).args(["-name", "row"]).output();
        String::from_utf8(found.unwrap().stdout).unwrap().lines().count()
    };
    assert_eq!(copies(), 2);
    world.expect(0, &["volume", "prune", "--yes"]);
    assert_eq!(copies(), 1);
    world.expect(0, &["host", "drain", &first, "--yes"]);
    assert_eq!(running_on(&rig, &world, 2), ["store-0"]);
}

#[test]
fn drain_refuses_data_that_only_a_script_names() {
    let Some(rig) = Rig::start(2) else { return };
    let world = rig.world(&(rig.provider("own") + &group("db", 1, STATELESS)));
    world.expect(0, &["up", "--yes"]);
    let first = Rig::address(1);
    world.expect(0, &["host", "drain", &first, "--dry-run"]);
    world.expect(0, &["exec", "db-0", "--", "sh", "-c", "touch \"${LEVELHEAD_DATA:?}/precious\""]);
    let refused = world.expect(71, &["host", "drain", &first, "--yes"]);
    assert!(refused.err.contains("has the data of db-0"), "{refused:?}");
    assert_eq!(running_on(&rig, &world, 1), ["db-0"]);
    world.expect(0, &["host", "drain", &first, "--abandon-data", "--yes"]);
    assert_eq!(running_on(&rig, &world, 2), ["db-0"]);
}
