//! `--stop` beside a second command, after a signal, and on a full disk.

use std::{fs, path::PathBuf, process::Child};

use rustix::process::Signal;

use super::support::{directory, idlers, run};
use crate::{
    cli::journal::write_failure::Mount,
    support::world::{World, ended, send, until_true},
};

const RESTORE: [&str; 5] = ["volume", "restore", "data", "good", "--stop"];
const SLOW_TO_STOP: &str = r#"
[volume.data]
[group.db]
count = 1
boot.command = ["sh", "-c", "trap 'touch stopping' TERM; touch started; until [ -e stopping -a -e may-stop ]; do sleep 0.1; done"]
boot.volumes = ["data"]
boot.workdir = "{volume:data}"
boot.settle = "50ms"
boot.stop_grace = "90s"
"#;

/// Returns a restore that waits for its node to stop, and the file whose creation lets the node do so.
fn start_restore(world: &mut World) -> (Child, PathBuf) {
    world.drive();
    world.until_state("converged");
    let dir = directory(world, "data");
    until_true("the node handles signals", || dir.join("started").exists());
    run(world, 0, "volume snapshot data good");
    let restore = world.spawn("first", &RESTORE);
    until_true("the node is stopping", || dir.join("stopping").exists());
    (restore, dir.join("may-stop"))
}

#[test]
fn a_restore_finishes_in_spite_of_a_second_one_and_a_hangup() {
    let mut world = World::new(SLOW_TO_STOP);
    let (mut first, may_stop) = start_restore(&mut world);
    let second = world.expect(71, &RESTORE);
    assert!(second.err.contains("another command"), "{second:?}");
    assert!(!second.err.contains("db-0"), "{second:?}");

    send(&first, Signal::HUP);
    fs::write(&may_stop, "").unwrap();
    assert!(ended(&mut first).success());
    assert!(!may_stop.exists());
    assert!(world.alive().contains_key("db-0"));
    // Otherwise the cleanup waits for the node.
    fs::write(&may_stop, "").unwrap();
}

#[test]
fn the_driver_finishes_a_restore_whose_command_was_killed() {
    let mut world = World::new(SLOW_TO_STOP);
    let (mut first, may_stop) = start_restore(&mut world);
    send(&first, Signal::KILL);
    ended(&mut first);
    assert!(world.run(&["status"]).out.contains("has a restore by"));
    fs::write(&may_stop, "").unwrap();
    until_true("the restore is done", || {
        run(&world, 0, "events").out.contains("restore of data: done")
    });
    world.until_state("converged");
    assert!(!may_stop.exists() && world.alive().contains_key("db-0"));
    fs::write(&may_stop, "").unwrap();
}

#[test]
fn an_open_port_forward_is_no_writer() {
    let mut world = World::new(&format!("[volume.data]\n{}", idlers(1)));
    world.drive();
    world.until_state("converged");
    run(&world, 0, "volume snapshot data good");
    let mut forward = world.spawn("port", &["port", "db-0", "6006", "--forward"]);
    let said = world.dir().join("port.err");
    until_true("it listens", || fs::read_to_string(&said).unwrap().contains("forwarding"));

    world.expect(0, &RESTORE);
    assert!(forward.try_wait().unwrap().is_none());
    send(&forward, Signal::INT);
    ended(&mut forward);
}

#[test]
fn a_backup_on_request_runs_before_and_keeps_a_saved_plan_valid() {
    let backup = "schedule = '0 0 29 2 *', to = 'archives', before = ['sh', '-c', 'echo row >> {volume:data}/dump']";
    let world = World::new(&format!("[volume.data]\nbackup = {{ {backup} }}\n{}", idlers(1)));
    run(&world, 0, "up --yes");
    let plan = world.json(&["scale", "db=0", "--dry-run"]);
    assert_eq!(world.json(&["volume", "snapshot", "data"])["bytes"], 0);
    assert_eq!(world.json(&["volume", "backup", "data", "data.tar"])["bytes"], 4);
    let scheduled = world.json(&["volume", "backup", "data"]);
    world.expect(0, &["scale", "db=0", "--confirm", plan["hash"].as_str().unwrap()]);
    let restored = world.json(&["volume", "restore", "data", "--latest"]);
    assert_eq!(restored["from"]["path"], scheduled["path"]);
    assert_eq!(restored["from"]["bytes"], 8);
}

#[test]
fn a_stop_that_cannot_be_journaled_reports_only_the_full_disk() {
    let dir = tempfile::tempdir().unwrap();
    let state = dir.path().join("disk");
    let Some(mount) = Mount::new(&state, "8m") else {
        return crate::skip::because("needs permission to mount a tmpfs");
    };
    // Otherwise the check of the room would refuse first.
    let world = World::at(dir, state, &format!("[volume.data]\nmin_free = '0'\n{}", idlers(1)));
    run(&world, 0, "up --yes");
    run(&world, 0, "volume snapshot data good");
    let pids = world.pids();
    let filler = mount.fill();
    let refused = world.expect(66, &RESTORE);
    fs::remove_file(filler).unwrap();
    assert!(refused.next().contains("free space"), "{refused:?}");
    assert_eq!(world.pids(), pids);
}

#[test]
fn latest_backup_is_found_after_the_journal_was_restored() {
    for is_journal_lost in [false, true] {
        let backup = "backup = { schedule = '0 0 29 2 *', to = 'archives' }";
        let world = World::new(&format!("[volume.data]\n{backup}\n{}", idlers(1)));
        run(&world, 0, "up --yes");
        run(&world, 0, "volume backup data");
        run(&world, 0, "journal backup old.db");
        let row = directory(&world, "data").join("row");
        fs::write(&row, "new").unwrap();
        run(&world, 0, "volume backup data");
        let schedules = world.status()["schedules"].clone();
        assert_eq!(schedules[0]["runs"].as_array().unwrap().len(), 2, "{schedules}");

        let verbs = ["journal quarantine", "journal restore old.db"];
        for verb in &verbs[usize::from(!is_journal_lost)..] {
            let preview = world.json(&verb.split(' ').collect::<Vec<_>>());
            run(&world, 0, &format!("{verb} --confirm {}", preview["hash"].as_str().unwrap()));
        }
        assert_eq!(world.status()["schedules"] == schedules, !is_journal_lost);
        fs::remove_file(&row).unwrap();
        run(&world, 0, "volume restore data --latest --stop");
        assert_eq!(fs::read_to_string(&row).unwrap(), "new");
    }
}

#[test]
fn the_hash_of_a_dry_run_restores_that_archive_once() {
    let guardrail = "guardrail = [{ group = 'db', confirm = 'name', reason = 'it has data' }]";
    let world = World::new(&format!("{guardrail}\n[volume.data]\n{}", idlers(1)));
    run(&world, 0, "up --yes --typed db");
    let row = directory(&world, "data").join("row");
    for name in ["good", "other"] {
        fs::write(&row, name).unwrap();
        run(&world, 0, &format!("volume snapshot data {name} --stop --typed db"));
    }
    fs::write(&row, "present").unwrap();
    let pids = world.pids();

    run(&world, 71, "volume restore data good --dry-run");
    let shown = run(&world, 0, "volume restore data good --stop --dry-run").out;
    let plan = world.json(&[RESTORE.as_slice(), &["--dry-run"]].concat());
    let hash = plan["hash"].as_str().unwrap();
    assert!(
        shown.contains("stop db-0 first") && shown.contains(&format!("plan {hash}")),
        "{shown}"
    );
    run(&world, 70, &format!("volume restore data other --stop --typed db --confirm {hash}"));
    run(&world, 71, &format!("volume restore data good --stop --confirm {hash}"));
    assert_eq!((fs::read_to_string(&row).unwrap().as_str(), world.pids()), ("present", pids));

    let next = shown.lines().find_map(|line| line.strip_prefix("next: ")).unwrap();
    let restored = world.paste(next);
    assert_eq!(fs::read_to_string(&row).unwrap(), "good", "{restored:?}");

    fs::write(&row, "newer").unwrap();
    run(&world, 70, &format!("volume restore data good --stop --typed db --confirm {hash}"));
    assert_eq!(fs::read_to_string(&row).unwrap(), "newer");
}
