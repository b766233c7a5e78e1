//! When the journal cannot be written, no effect is sent, because its intent must be on disk first.
//!
//! The state directory is a small tmpfs. The tests are skipped without permission to mount one.

use std::{
    fs::{self, File},
    io::{ErrorKind, Write as _},
    path::{Path, PathBuf},
    process::Command,
};

use rustix::process::Signal;
use tempfile::TempDir;

use crate::support::world::{Done, World, kill, servers, until_true};

/// A tmpfs mount that is unmounted on drop.
pub(crate) struct Mount {
    at: PathBuf,
}

impl Mount {
    /// Mounts a tmpfs of `size` at `at`. Returns `None` if that is not permitted.
    pub(crate) fn new(at: &Path, size: &str) -> Option<Self> {
        fs::create_dir(at).unwrap();
        let options = format!("size={size},mode=0700");
        let mounted = mount(&["-t", "tmpfs", "-o", &options, "levelhead-test"], at);
        mounted.then(|| Self { at: at.to_owned() })
    }

    fn read_only(&self, yes: bool) {
        let how = if yes { "remount,ro" } else { "remount,rw" };
        assert!(mount(&["-o", how], &self.at));
    }

    /// Fills the remaining space with a file, and returns its path.
    pub(crate) fn fill(&self) -> PathBuf {
        let path = self.at.join("filler");
        let mut file = File::options().create(true).append(true).open(&path).unwrap();
        for len in [4096, 1] {
            while file.write_all(&vec![0; len]).map_err(|error| error.kind())
                != Err(ErrorKind::StorageFull)
            {}
        }
        path
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let lazily = Command::new("umount").arg("-l").arg(&self.at).status();
        assert!(lazily.is_ok_and(|status| status.success()), "{} stays mounted", self.at.display());
    }
}

fn mount(words: &[&str], at: &Path) -> bool {
    let done = Command::new("mount").args(words).arg(at).output();
    done.is_ok_and(|done| done.status.success())
}

/// A run whose state directory is a mount. The run is dropped before the mount.
fn mounted() -> Option<(World, Mount)> {
    let dir: TempDir = tempfile::tempdir().unwrap();
    let at = dir.path().join("disk");
    let Some(mount) = Mount::new(&at, "6m") else {
        crate::skip::because("needs permission to mount a file system");
        return None;
    };
    Some((World::at(dir, at, &servers("web", 2)), mount))
}

fn refused_clearly(done: &Done, word: &str) {
    assert!(done.err.contains("error: "), "{done:?}");
    assert!(done.err.to_lowercase().contains(word), "{done:?}");
    assert!(!done.err.contains("panicked"), "{done:?}");
    let reported = done.err.matches("database or disk is full").count();
    assert!(reported <= 1, "the cause is reported once: {done:?}");
}

/// Covers a first start and a later change. Both succeed once space is freed.
#[test]
fn full_disk_prevents_all_effects() {
    let Some((world, mount)) = mounted() else { return };
    let filler = mount.fill();
    refused_clearly(&world.expect(66, &["up", "--yes", "FILE"]), "free space");
    assert!(world.alive().is_empty() && world.leases().is_empty());

    fs::remove_file(filler).unwrap();
    world.expect(0, &["up", "--yes", "FILE"]);
    let (pids, leases) = (world.pids(), world.leases());
    let filler = mount.fill();
    refused_clearly(
        &world.expect(66, &["scale", "web=4", "--yes", "--file", "FILE"]),
        "free space",
    );
    assert_eq!((world.pids(), world.leases()), (pids, leases));

    fs::remove_file(filler).unwrap();
    world.expect(0, &["scale", "web=4", "--yes", "--file", "FILE"]);
    assert_eq!(world.pids().len(), 4);
    world.expect(0, &["down", "--yes", "FILE"]);
}

/// The commands that read a run without a driver.
const READ_COMMANDS: [&[&str]; 5] = [
    &["status", "FILE"],
    &["plan", "FILE"],
    &["events", "FILE"],
    &["journal", "verify"],
    &["journal", "inspect", "records"],
];

/// Deletes the shared-memory file of `SQLite`, which can be rebuilt from the write-ahead log.
fn lose_shared_memory(world: &World) {
    match fs::remove_file(world.state().join("journal.db-shm")) {
        Err(error) if error.kind() != ErrorKind::NotFound => panic!("{error}"),
        _gone => {}
    }
}

fn logged(world: &World) -> bool {
    fs::metadata(world.state().join("journal.db-wal")).is_ok_and(|log| log.len() > 0)
}

/// This works whether or not the write-ahead log is empty.
#[test]
fn run_is_readable_on_a_full_disk() {
    for end in [Signal::TERM, Signal::KILL] {
        let Some((mut world, mount)) = mounted() else { return };
        world.drive();
        world.until_state("converged");
        world.end_driver(end);
        lose_shared_memory(&world);
        assert_eq!(
            logged(&world),
            end == Signal::KILL,
            "a clean exit checkpoints the write-ahead log"
        );
        let filler = mount.fill();
        for words in READ_COMMANDS {
            world.expect(0, words);
        }
        assert_eq!(world.status()["nodes"].as_array().unwrap().len(), 2);
        fs::remove_file(filler).unwrap();
        world.expect(0, &["down", "--yes", "FILE"]);
    }
}

/// If the write-ahead log cannot be read there, the command says so.
#[test]
fn run_is_readable_in_a_read_only_directory() {
    for (end, shared) in [(Signal::TERM, false), (Signal::KILL, true), (Signal::KILL, false)] {
        let Some((mut world, mount)) = mounted() else { return };
        world.drive();
        world.until_state("converged");
        // Nodes write to the same disk.
        world.expect(0, &["down", "--yes", "FILE"]);
        world.end_driver(end);
        if !shared {
            lose_shared_memory(&world);
        }
        let readable = shared || !logged(&world);
        mount.read_only(true);
        for words in READ_COMMANDS {
            if readable {
                world.expect(0, words);
            } else {
                refused_clearly(&world.expect(66, words), "writable");
            }
        }
        mount.read_only(false);
    }
}

fn is_paused(world: &World) -> bool {
    world.status()["drift"].as_array().unwrap().iter().any(|it| it["subject"] == "journal")
}

#[test]
fn driver_pauses_on_a_full_disk_and_resumes_by_itself() {
    let Some((mut world, mount)) = mounted() else { return };
    let driver = world.drive();
    world.until_state("converged");
    world.until_written();
    let pids = world.pids();
    let filler = mount.fill();
    let refused = world.expect(66, &["scale", "web=4", "--yes", "--file", "FILE"]);
    refused_clearly(&refused, "paused");
    assert!(refused.next().starts_with("free space"), "{refused:?}");
    kill(pids["web-0"]);
    until_true("the exit is shown", || world.status()["ready"] == 1);
    assert!(is_paused(&world));
    assert!(world.expect(0, &["status"]).out.contains("the disk is full"));
    assert!(!world.alive().contains_key("web-0"));

    fs::remove_file(filler).unwrap();
    until_true("the node is back", || world.status()["ready"] == 2);
    let status = world.status();
    assert_eq!((&status["want"], &status["driver"]["pid"]), (&2.into(), &driver.into()));
    assert_eq!(world.pids()["web-1"], pids["web-1"]);
    assert!(!is_paused(&world));
    assert_eq!(world.events_of("store", "run").len(), 1);
    world.expect(0, &["down", "--yes", "FILE"]);
}

#[test]
fn driver_that_starts_on_a_full_disk_waits_for_room() {
    for words in [&["driver", "FILE"][..], &["driver", "-d", "FILE"]] {
        let Some((world, mount)) = mounted() else { return };
        world.expect(0, &["up", "--yes", "FILE"]);
        let filler = mount.fill();
        world.pids().into_values().for_each(kill);
        let mut command = world.spawn("boot", words);
        until_true("the driver waits", || {
            fs::read_to_string(world.dir().join("boot.err")).unwrap().contains("free space")
        });
        assert!(is_paused(&world));
        fs::remove_file(filler).unwrap();
        until_true("the nodes are back", || world.alive().len() == 2);
        world.expect(0, &["down", "--yes", "FILE"]);
        drop((command.kill(), command.wait()));
    }
}

#[test]
fn read_only_state_directory_prevents_all_effects() {
    let Some((world, mount)) = mounted() else { return };
    mount.read_only(true);
    refused_clearly(&world.expect(66, &["up", "--yes", "FILE"]), "read-only");
    refused_clearly(&world.expect(66, &["driver", "FILE"]), "read-only");
    assert!(world.alive().is_empty() && world.leases().is_empty());
    mount.read_only(false);
    // Repeat with an existing journal.
    world.expect(0, &["up", "--yes", "FILE"]);
    world.expect(0, &["down", "--yes", "FILE"]);
    mount.read_only(true);
    refused_clearly(&world.expect(66, &["up", "--yes", "FILE"]), "writable");
    assert!(world.alive().is_empty());
    mount.read_only(false);
    world.expect(0, &["up", "--yes", "FILE"]);
}

#[test]
fn failed_backup_names_its_target_file() {
    let Some((_other, mount)) = mounted() else { return };
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "FILE", "--yes"]);
    mount.fill();
    let done = world.run(&["journal", "backup", mount.at.join("copy.db").to_str().unwrap()]);
    refused_clearly(&done, "copy.db");
    assert!(!done.err.contains("journal.db"), "{done:?}");
}

#[test]
fn every_writer_reports_a_full_disk() {
    let Some((world, mount)) = mounted() else {
        return;
    };
    world.expect(0, &["up", "--yes", "FILE"]);
    world.expect(0, &["doctor"]);
    let filler = mount.fill();
    for words in ["doctor", "journal backup disk/a", "journal export disk/b", "token add c"] {
        let done = world.expect(66, &words.split(' ').collect::<Vec<_>>());
        assert!(done.next().starts_with("free space"), "{done:?}");
    }
    fs::remove_file(filler).unwrap();
    world.expect(0, &["down", "--yes", "FILE"]);
}
