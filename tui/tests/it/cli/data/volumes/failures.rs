//! Damaged archives, full disks and kills leave no half result that a node could start on.

use std::fs;

use rustix::process::Signal;

use super::support::{directory, fill_with_everything, idlers, listed, run, snapshot_names, tree};
use crate::{
    cli::journal::write_failure::Mount,
    support::world::{World, ended, send, until, until_true},
};

/// A run whose volume `data` is the directory `disk`, and whose volume `spare` is not mounted.
fn world() -> World {
    World::new(&format!(
        "[volume.data]\nname = 'disk'\nmin_free = '1M'\n[volume.spare]\n{}",
        idlers(1)
    ))
}

#[test]
fn a_damaged_archive_changes_nothing() {
    let world = world();
    run(&world, 0, "up --yes");
    let dir = directory(&world, "spare");
    fill_with_everything(&dir);
    run(&world, 0, "volume backup spare good.tar");
    fs::write(dir.join("newer"), "x").unwrap();
    let (content, good) = (tree(&dir), fs::read(world.dir().join("good.tar")).unwrap());
    let flipped = |at: usize| [&good[..at], &[!good[at]], &good[at + 1..]].concat();
    let cut = |length: usize| good[..length].to_vec();
    let end = good.len();
    for bad in [
        flipped(110),
        flipped(520),
        flipped(1600),
        flipped(end / 2),
        cut(end - 1024),
        cut(700),
        cut(0),
    ] {
        fs::write(world.dir().join("bad.tar"), bad).unwrap();
        run(&world, 65, "volume restore spare bad.tar");
    }
    assert_eq!((tree(&dir), snapshot_names(&world, "spare").len()), (content, 0));
    run(&world, 0, "volume restore spare good.tar");
    assert!(!dir.join("newer").exists());
}

/// Sends `signal` to a restore of `many.tar` that has begun to write.
fn interrupt_restore(world: &World, marker: &std::path::Path, signal: Signal) {
    until("a restore is interrupted half way", || {
        let mut restore = world.spawn("restore", &["volume", "restore", "data", "many.tar"]);
        until_true("it writes or ends", || {
            world.dir().join("disk/0").exists() || restore.try_wait().unwrap().is_some()
        });
        if restore.try_wait().unwrap().is_none() {
            send(&restore, signal);
        }
        if !ended(&mut restore).success() && (marker.exists() || signal == Signal::INT) {
            return Some(());
        }
        run(world, 0, "volume restore data before-restore-1");
        None
    });
}

#[test]
fn a_full_disk_or_a_kill_leaves_nothing_half_done() {
    let world = world();
    let disk = world.dir().join("disk");
    let Some(_mount) = Mount::new(&disk, "2m") else {
        return crate::skip::because("needs permission to mount a tmpfs");
    };
    run(&world, 0, "up --yes");
    run(&world, 0, "stop db --yes");
    fill_with_everything(&disk);
    let (content, spare) = (tree(&disk), directory(&world, "spare"));
    fs::write(spare.join("large"), vec![1; 3 << 20]).unwrap();
    assert!(run(&world, 69, "volume backup spare disk/large.tar").err.contains("No space"));
    run(&world, 0, "volume backup spare large.tar");
    let failed = run(&world, 69, "volume restore data large.tar").err;
    assert!(failed.contains("of free space on the volume's disk"), "{failed}");
    assert_eq!(tree(&disk), content);

    fs::remove_file(spare.join("large")).unwrap();
    (0..3_000).for_each(|index| fs::write(spare.join(index.to_string()), "").unwrap());
    run(&world, 0, "volume backup spare many.tar");
    let marker = world.state().join("providers/process/volume-state/data/incomplete");
    let interrupt = |signal| interrupt_restore(&world, &marker, signal);
    interrupt(Signal::INT);
    assert_eq!((tree(&disk), marker.exists()), (content.clone(), false));
    interrupt(Signal::KILL);
    assert_eq!(listed(&world, "data")["status"], "incomplete");
    run(&world, 0, "volume restore data --cancel");
    run(&world, 0, "start db --yes");
    assert_eq!((tree(&disk), marker.exists()), (content.clone(), false));

    // Unless it is cancelled, the next driver finishes it before a node starts.
    run(&world, 0, "stop db --yes");
    interrupt(Signal::KILL);
    assert!(
        run(&world, 0, "start db --yes").err.contains("restore of volume `data` is not finished")
    );
    assert_eq!((tree(&disk), marker.exists()), (tree(&spare), false));
    run(&world, 0, "volume restore data before-restore-1 --stop");

    // Without the snapshot nothing can be put back, so no node starts.
    run(&world, 0, "stop db --yes");
    interrupt(Signal::KILL);
    run(&world, 0, "volume restore data --cancel");
    let last = snapshot_names(&world, "data").pop().unwrap();
    let snapshot = world.state().join(format!("providers/process/snapshots/data/{last}.tar"));
    fs::remove_file(snapshot).unwrap();
    run(&world, 72, "volume snapshot data");
    assert_ne!(world.run(&["start", "db", "--yes", "--timeout", "2s"]).code, 0);
    assert!(world.alive().is_empty());
    run(&world, 0, "volume restore data before-restore-1");
    assert_eq!(tree(&disk), content);

    fs::write(disk.join("filler"), vec![1; 1 << 20]).unwrap();
    run(&world, 0, "down --yes");
    assert!(world.run(&["up", "--yes", "--timeout", "2s"]).code != 0 && world.alive().is_empty());
    assert!(run(&world, 0, "events").out.contains("needs 1 MiB of free space"));
    fs::remove_file(disk.join("filler")).unwrap();
    run(&world, 0, "up --yes");
    run(&world, 0, "down --volumes --yes");
    assert_eq!(tree(&disk), [""; 0]);
}
