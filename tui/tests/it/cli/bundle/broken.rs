//! A bundle is made from whatever can be read, and stays within its limits.

use std::fs;

use rustix::process::{Pid, Signal, kill_process};

use super::archive::Unpacked;
use crate::support::world::{World, servers};

#[test]
fn a_bundle_needs_no_file_and_no_journal() {
    let world = World::new(&servers("web", 0));
    assert!(Unpacked::create(&world, &[]).leaves_out("journal/events.jsonl"));
    world.expect(0, &["up", "--yes"]);

    fs::remove_file(world.file()).unwrap();
    let bundle = Unpacked::create(&world, &[]);
    assert!(bundle.0["journal/verify.json"].contains("healthy"));
    assert!(bundle.0["status.json"].contains("\"web\""));

    fs::write(world.state().join("journal.db"), [0x55; 8192]).unwrap();
    world.write_raw("not [ toml");
    let bundle = Unpacked::create(&world, &["--node-output"]);
    assert!(bundle.0["errors.json"].contains("\"line\": 1"));
    assert!(bundle.0["system.json"].contains("journal.db"));
    assert!(bundle.leaves_out("journal/events.jsonl") && bundle.leaves_out("current status"));
    assert!(bundle.0.keys().any(|name| name.starts_with("logs/levelhead.")));
}

#[test]
fn the_status_comes_from_the_journal_if_the_driver_does_not_respond() {
    let mut world = World::new(&servers("web", 0));
    world.expect(0, &["up", "--yes"]);
    let pid = Pid::from_raw(world.drive().try_into().unwrap()).unwrap();
    kill_process(pid, Signal::STOP).unwrap();
    let bundle = Unpacked::create(&world, &[]);
    kill_process(pid, Signal::CONT).unwrap();
    assert!(bundle.0["manifest.json"].contains("is stopped and cannot respond"));
    assert!(bundle.0["status.json"].contains("\"web\""));
}

#[test]
fn long_logs_are_cut_and_links_are_not_followed() {
    let world = World::new(&servers("web", 0));
    let logs = world.state().join("logs");
    fs::create_dir_all(&logs).unwrap();
    let line = format!("{}\n", "log ".repeat(250));
    for day in ["01", "02"] {
        let text = format!("oldest\n{}newest\n", line.repeat(1100));
        fs::write(logs.join(format!("levelhead.2020-01-{day}.log")), text).unwrap();
    }
    std::os::unix::fs::symlink(world.file(), logs.join("levelhead.2020-01-03.log")).unwrap();

    let bundle = Unpacked::create(&world, &[]);
    let kept = &bundle.0["logs/levelhead.2020-01-02.log"];
    assert!(kept.len() <= 1 << 20 && kept.starts_with(&line) && kept.ends_with("newest\n"));
    assert!(bundle.0["manifest.json"].contains("only the last 1 MiB"));
    assert!(bundle.leaves_out("older logs of the driver"));
    assert!(bundle.leaves_out("logs/levelhead.2020-01-03.log"));
}
