//! Data that has gone missing is not backed up, restored or served as if all were well.

use std::fs;

use super::support::{directory, idlers, listed, run};
use crate::{cli::journal::write_failure::Mount, support::world::World};

const BACKUP: &str = "backup = { schedule = '0 0 29 2 *', to = 'archives', keep = 1 }";

#[test]
fn a_backup_that_lacks_a_slot_fails_and_spares_the_whole_one() {
    let world = World::new(&format!("[volume.data]\naccess = 'per-slot'\n{BACKUP}\n{}", idlers(2)));
    run(&world, 0, "up --yes");
    let dir = directory(&world, "data");
    for slot in ["db-0", "db-1"] {
        fs::write(dir.join(slot).join("row"), slot).unwrap();
    }
    run(&world, 0, "volume backup data");
    run(&world, 0, "stop db --yes");
    fs::remove_dir_all(dir.join("db-1")).unwrap();

    assert!(run(&world, 69, "volume backup data").err.contains("the copy of a slot is lost"));
    run(&world, 0, "volume restore data --latest");
    assert_eq!(fs::read_to_string(dir.join("db-1/row")).unwrap(), "db-1");

    run(&world, 0, "volume backup data one.tar --slot db-0");
    run(&world, 65, "volume restore data one.tar --slot bd-0");
    assert!(!dir.join("bd-0").exists());
}

#[test]
fn latest_does_not_choose_a_backup_from_after_the_loss() {
    let world = World::new(&format!("[volume.data]\n{BACKUP}\n{}", idlers(1)));
    run(&world, 0, "up --yes");
    let row = directory(&world, "data").join("row");
    fs::write(&row, "kept").unwrap();
    run(&world, 0, "volume backup data");
    fs::remove_file(&row).unwrap();
    assert!(run(&world, 69, "volume backup data").err.contains("has no files, but"));
    assert!(run(&world, 0, "status").out.contains("has no files, but"));
    let manual = run(&world, 0, "volume backup data empty.tar");
    assert!(!manual.out.contains("verified") && manual.err.contains("no files"), "{manual:?}");

    let refusal = run(&world, 65, "volume restore data --latest --stop").err;
    let (_, earlier) = refusal.trim().rsplit_once("the last with files is ").unwrap();
    run(&world, 0, &format!("volume restore data {earlier} --stop"));
    assert_eq!(fs::read_to_string(row).unwrap(), "kept");
}

#[test]
fn an_external_disk_that_is_not_mounted_is_lost() {
    let volume = "[volume.data]\nname = 'disk'\nexternal = true\nmin_free = '1M'";
    let world = World::new(&format!("{volume}\n{}", idlers(1)));
    let Some(mount) = Mount::new(&world.dir().join("disk"), "2m") else {
        return crate::skip::because("needs permission to mount a tmpfs");
    };
    run(&world, 0, "up --yes");
    run(&world, 0, "stop db --yes");
    drop(mount);
    assert_eq!(listed(&world, "data")["status"], "lost");
    assert_ne!(world.run(&["volume", "backup", "data", "empty.tar"]).code, 0);
}

#[test]
fn an_atomic_release_that_fails_returns_to_the_volume_that_it_has_undeclared() {
    let file = |volume: &str, command: &str| {
        format!(
            "[volume.{volume}]\n{}[group.web]\ncount = 1\n\
             boot.command = '{command}'\n",
            idlers(1).replace("data", volume)
        )
    };
    let world = World::new(&file("old", "sleep 3600"));
    run(&world, 0, "up --yes");
    fs::write(directory(&world, "old").join("row"), "kept").unwrap();
    world.write(&file("new", "false"));
    assert!(!run(&world, 72, "up --yes --allow empty-data").err.contains("volume prune"));
    assert_eq!(run(&world, 0, "exec db-0 -- cat row").out, "kept");
}
