//! Copies of a volume that changes while it is read.

use std::{fs, path::Path, process::Command, time::Instant};

use executor_os::{sys::make_fifo, table::is_stopped};
use rustix::process::{Pid, Signal};

use super::support::{directory, run};
use crate::support::world::{World, ended, until, until_true};

const SCHEDULE: &str = "schedule = '0 0 29 2 *', to = 'archives'";

/// The group `db`, which runs `bank.py` from `dir` on the volume `data`. `None` without Python.
pub(crate) fn bank(dir: &Path) -> Option<String> {
    if Command::new("python3").arg("--version").output().is_err() {
        crate::skip::missing("python3");
        return None;
    }

    let program = dir.join("bank.py");
    fs::write(&program, include_str!("bank.py")).unwrap();
    Some(format!(
        "[group.db]\nboot.volumes = ['data']\nboot.settle = '50ms'\nboot.ports = ['http']\n\
         boot.workdir = '{{volume:data}}'\nboot.command = ['python3', '{}', '{{port}}']\n",
        program.display()
    ))
}

/// Makes the pauses of the next bank in `dir` last until [`release_pause`].
pub(crate) fn hold_pause(dir: &Path) {
    make_fifo(&dir.join("hold")).unwrap();
}

pub(crate) fn release_pause(dir: &Path) {
    fs::File::options().write(true).open(dir.join("hold")).unwrap();
}

/// Waits for the bank in `dir` to start.
pub(crate) fn bank_pid(dir: &Path) -> Pid {
    let read = || Pid::from_raw(fs::read_to_string(dir.join("pid")).ok()?.parse().ok()?);
    until("the bank is open", read)
}

pub(crate) fn assert_balanced(archive: &Path) {
    let dir = tempfile::tempdir().unwrap();
    let script = "tar -xf \"$1\" && python3 -c \"import sqlite3; \
        print(*sqlite3.connect('data/bank.db').execute('select sum(balance) from accounts').fetchone())\"";
    let mut shell = Command::new("sh");
    let sum = shell.args(["-c", script, "sh"]).arg(archive).current_dir(&dir).output().unwrap();
    assert_eq!(sum.stdout, b"400000\n", "{sum:?}");
}

#[test]
fn database_keeps_running_and_its_archives_are_consistent() {
    let mut world = World::new("");
    let Some(group) = bank(world.dir()) else { return };
    let probe = "policy.probes.startup = { tcp = 'http', interval = '500ms', timeout = '500ms', failures = 100 }\n\
        policy.probes.liveness = { http = '/', interval = '2s', timeout = '2s', failures = 1 }";
    world.write(&format!("[volume.data]\nbackup = {{ {SCHEDULE} }}\n{group}{probe}"));
    hold_pause(world.dir());
    world.drive();
    world.until_state("converged");
    let pid = bank_pid(world.dir());

    // The first pause outlasts an interval and a timeout of the probe.
    let mut backup = world.spawn("backup", &["volume", "backup", "data", "data.tar"]);
    until_true("the bank is paused", || is_stopped(pid));
    let paused_at = Instant::now();
    until_true("a probe has timed out", || paused_at.elapsed().as_secs() >= 5);
    release_pause(world.dir());
    assert!(ended(&mut backup).success());
    assert_balanced(&world.dir().join("data.tar"));

    let snapshot = world.json(&["volume", "snapshot", "data"]);
    assert_balanced(Path::new(snapshot["path"].as_str().unwrap()));
    assert_eq!(run(&world, 0, "volume backup data").err, "");
    let scheduled = fs::read_dir(world.dir().join("archives")).unwrap().next().unwrap();
    assert_balanced(&scheduled.unwrap().path());

    assert_eq!(bank_pid(world.dir()), pid);
    assert!(!is_stopped(pid));
}

#[test]
fn writer_resumes_if_the_driver_is_killed_during_its_pause() {
    let mut world = World::new("");
    let Some(group) = bank(world.dir()) else { return };
    world.write(&format!("[volume.data]\n{group}"));
    hold_pause(world.dir());
    world.drive();
    let pid = bank_pid(world.dir());

    let mut backup = world.spawn("backup", &["volume", "backup", "data", "data.tar"]);
    until_true("the bank is paused", || is_stopped(pid));
    // The command would start another driver.
    backup.kill().unwrap();
    backup.wait().unwrap();
    world.end_driver(Signal::KILL);
    until_true("the bank runs", || !is_stopped(pid));

    release_pause(world.dir());
    world.drive();
    until_true("the next driver has made the backup", || world.dir().join("data.tar").exists());
    assert_balanced(&world.dir().join("data.tar"));
    assert_eq!(bank_pid(world.dir()), pid);
}

/// A run whose node keeps appending to a file, and cannot be paused for a copy.
/// `volume` and `rest` follow the volume and the group.
fn busy(volume: &str, rest: &str) -> World {
    let world = World::new(&format!(
        "[volume.data]\n{volume}\n[group.db]\nboot.volumes = ['data']\nboot.settle = '50ms'\n\
         boot.workdir = '{{volume:data}}'\n\
         boot.command = ['sh', '-c', 'while :; do echo >> a-log; sleep 0.001; done']\n{rest}"
    ));
    run(&world, 0, "up --yes");
    let dir = directory(&world, "data");
    until_true("the node writes", || dir.join("a-log").exists());

    // The copy has to last for longer than the writer ever waits for a processor.
    fs::write(dir.join("ballast"), vec![7; 64 << 20]).unwrap();

    // A file takes the place of the copy that a pause needs.
    fs::write(dir.join("../../volume-state/data/copy"), "").unwrap();
    world
}

#[test]
fn writer_that_cannot_be_paused_is_stopped_for_a_second_copy() {
    let before = "before = ['sh', '-c', 'echo >> {volume:data}/dumps']";
    let world = busy(&format!("backup = {{ {SCHEDULE}, {before} }}"), "");
    for line in ["volume snapshot data", "volume backup data data.tar", "volume backup data"] {
        let done = run(&world, 0, line);
        assert!(done.err.contains("stopping db-0") && !done.err.contains("warning"), "{done:?}");
    }
    assert_eq!(fs::read(directory(&world, "data").join("dumps")).unwrap(), b"\n\n");
    assert_eq!(world.status()["ready"], 1);
}

#[test]
fn stop_false_leaves_the_writer_running() {
    let world = busy(&format!("backup = {{ {SCHEDULE}, stop = false }}"), "");
    for line in ["volume snapshot data", "volume backup data"] {
        assert_eq!(run(&world, 0, line).err, "");
    }
}

#[test]
fn copy_fails_if_a_guardrail_forbids_the_stop() {
    let world = busy("", "[[guardrail]]\nreason = 'It serves.'\ndeny = ['stop']\n");
    let failed = run(&world, 71, "volume backup data data.tar");
    assert!(failed.err.contains("may not be stopped"), "{failed:?}");
    assert!(!world.dir().join("data.tar").exists());
}
