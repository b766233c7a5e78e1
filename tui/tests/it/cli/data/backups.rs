//! Scheduled backups of a volume.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
};

use rustix::process::{Signal, geteuid};

use crate::support::world::{World, until, until_true};

fn declare(world: &World, backup: &str) {
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[group.app]\nboot.volumes = ['data']\n\
         boot.command = ['sh', '-c', 'echo kept > {{volume:data}}/note; exec sleep 86400']\n\
         [volume.data.backup]\n{backup}\n",
        world.uuid()
    ));
}

fn files(world: &World, dir: &str) -> Vec<String> {
    let entries = fs::read_dir(world.dir().join(dir)).into_iter().flatten();
    let mut names: Vec<_> =
        entries.map(|it| it.unwrap().file_name().into_string().unwrap()).collect();
    names.retain(|name| name.starts_with("it-data-"));
    names.sort();
    names
}

#[test]
fn keep_deletes_only_the_archives_of_its_schedule() {
    let mut world = World::new("");
    let foreign = "it-data-20200101T000000Z.tar";
    for dir in ["my backups", "offsite"] {
        fs::create_dir(world.dir().join(dir)).unwrap();
    }
    fs::write(world.dir().join("my backups").join(foreign), "mine").unwrap();
    declare(
        &world,
        "schedule = '* * * * * *'\nto = 'my backups'\nkeep = 2\nafter = 'cp {archive} offsite'",
    );
    world.drive();
    until_true("two archives are copied", || files(&world, "offsite").len() >= 2);
    world.end_driver(Signal::KILL);
    world.drive();
    until_true("four archives are copied", || files(&world, "offsite").len() >= 4);
    world.expect(0, &["down", "--yes"]);
    until_true("the last backup ends", || world.status()["schedules"][0]["idle"] == true);
    let (kept, copied) = (files(&world, "my backups"), files(&world, "offsite"));
    assert_eq!(kept, [&[foreign.to_owned()], &copied[copied.len() - 2..]].concat());
    let archive = world.dir().join("offsite").join(copied.last().unwrap());
    let unpacked = world.program("tar").arg("-xOf").arg(archive).arg("data/note").output().unwrap();
    assert_eq!(unpacked.stdout, b"kept\n");
}

#[test]
fn archive_that_cannot_be_read_takes_the_place_of_no_other() {
    let mut world = World::new("");
    if geteuid().is_root() {
        let without_rights = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"];
        world.run_under(without_rights.map(str::to_owned).into());
    }
    declare(&world, "schedule = '0 0 29 2 *'\nto = 'archives'\nkeep = 2");
    world.expect(0, &["up", "--yes"]);
    let back_up = |code| world.expect(code, &["volume", "backup", "data"]);
    back_up(0);
    back_up(0);
    let earlier = files(&world, "archives");
    let second = world.dir().join("archives").join(&earlier[1]);

    fs::set_permissions(&second, Permissions::from_mode(0o000)).unwrap();
    let failed = back_up(69);
    assert!(failed.err.contains(&earlier[1]), "{failed:?}");
    assert_eq!(files(&world, "archives")[..2], earlier);

    fs::set_permissions(&second, Permissions::from_mode(0o600)).unwrap();
    back_up(0);
    let kept = files(&world, "archives");
    assert!(kept.len() == 2 && !kept.contains(&earlier[1]), "{kept:?}");
}

#[test]
fn failure_of_after_is_shown() {
    let mut world = World::new("");
    let after = "after = ['sh', '-c', 'echo no room for $LEVELHEAD_VOLUME >&2; exit 4']";
    declare(&world, &format!("schedule = '* * * * * *'\nto = 'new/dir'\n{after}"));
    world.drive();
    let shown = until("a backup fails", || {
        Some(world.expect(0, &["status"]).out).filter(|out| out.contains("no room for data"))
    });
    assert!(shown.contains("schedule: backup of data: * * * * * *, next run "), "{shown}");
    assert!(!files(&world, "new/dir").is_empty());
}

#[test]
fn invalid_backup_is_refused() {
    let world = World::new("");
    for (backup, message) in [
        ("schedule = '0 0 31 4 *'\nto = 'dir'", "never fires"),
        ("schedule = '@daily'\nto = 's3://bucket'", "`after` can copy"),
        ("schedule = '@daily'\nto = 'dir'\nkeep = 0", "`keep` is too small"),
        ("schedule = '@daily'", "`to`"),
    ] {
        declare(&world, backup);
        let refused = world.expect(65, &["validate"]);
        assert!(refused.err.contains(message), "{refused:?}");
    }
}

#[test]
fn after_and_its_children_end_with_their_driver_or_schedule() {
    let mut world = World::new("");
    let after = "after = ['sh', '-c', 'sleep 600 & echo $! >> pids; wait']";
    declare(&world, &format!("schedule = '* * * * * *'\nto = 'backups'\n{after}"));
    let pids = world.dir().join("pids");
    let sleeps = |nth: usize| {
        let pids = fs::read_to_string(&pids).unwrap_or_default();
        let Some(pid) = pids.lines().nth(nth) else { return false };
        fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.starts_with(b"sleep"))
    };
    world.drive();
    until_true("`after` runs", || sleeps(0));
    world.end_driver(Signal::KILL);
    until_true("it ends with its driver", || !sleeps(0));

    world.drive();
    until_true("`after` runs again", || sleeps(1));
    let file = fs::read_to_string(world.file()).unwrap();
    let (rest, _) = file.split_once("[volume.data.backup]").unwrap();
    world.write_raw(&format!("{rest}[volume.data]\n"));
    until_true("it ends with its schedule", || !sleeps(1));
}
