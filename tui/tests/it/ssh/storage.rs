//! Volumes, slot data and containers on SSH hosts.

use std::fs;

use executor_os::table::{command_line, is_stopped, live_processes};
use rustix::process::Signal;

use super::{
    provider::{until_logged, write_v2},
    support::Rig,
};
use crate::{
    cli::{
        data::volumes::busy::{assert_balanced, bank, bank_pid, hold_pause, release_pause},
        exec::checks,
    },
    support::world::{World, ended, kill, send, until_true},
};

/// Writes to the volume `db`, which `db-0` has at `$DIR`, saves it, changes it and restores it.
fn back_up_and_restore(world: &World) {
    let sh = |script: &str| world.expect(0, &["exec", "db-0", "--", "sh", "-c", script]).out;
    sh("echo saved >$DIR/row; head -c 2000000 /dev/urandom >$DIR/blob");
    sh("dd if=/dev/null of=$DIR/hole bs=1M seek=8");
    let sum = sh("cat $DIR/row $DIR/blob | md5sum");
    world.expect(0, &["volume", "backup", "db", "db.tar"]);
    assert!(fs::metadata(world.dir().join("db.tar")).unwrap().len() > 2_000_000);
    sh("echo changed >$DIR/row; rm $DIR/blob");
    let refused = world.run(&["volume", "restore", "db", "db.tar", "--yes"]);
    assert!(refused.code != 0 && refused.err.contains("db-0"), "{refused:?}");
    world.expect(0, &["volume", "restore", "db", "db.tar", "--stop", "--yes"]);
    assert_eq!(sh("cat $DIR/row $DIR/blob | md5sum"), sum);
    let restored = world.json(&["volume", "snapshot", "db"]);
    let is_listed = restored["not_kept"][0]["property"] == "holes";
    assert!(is_listed || sh("du -k $DIR/hole").starts_with('0'), "{restored}");
    let shown = world.expect(0, &["volume", "list", "--json"]).out;
    assert!(shown.contains("10.77.0.12:") && shown.contains("before-restore"), "{shown}");
}

#[test]
fn a_volume_ties_its_group_to_its_host_and_can_be_restored_from_another_machine() {
    let Some(rig) = Rig::start(2) else { return };
    let world = rig.world("");
    let body = rig.provider("own")
        + "[volume.db]\nhost = \"10.77.0.12\"\n[group.db]\nprovider = \"own\"\n[group.db.boot]\n\
           command = [\"sh\", \"-c\", \"echo x >>{data}/starts; wc -l {data}/starts; exec sleep 3600\"]\n\
           volumes = [\"db\"]\nenv.DIR = \"{volume:db}\"\nsettle = \"50ms\"\n";
    write_v2(&world, &body);
    world.expect(0, &["up", "--yes"]);
    let pids = world.pids();
    assert_eq!(rig.host_of(pids["db-0"]), Some(2));
    world.restore_on_empty_machine();
    let documents = world.expect(0, &["journal", "inspect", "documents"]).out;
    assert!(documents.contains("providers/own/hosts/"), "{documents}");
    world.expect(0, &["up", "--yes"]);
    assert_eq!(world.pids(), pids);
    back_up_and_restore(&world);
    until_logged(&world, &["logs", "db"], "2 /");

    let data = "-name snapshots -prune -o -name row -print -o -name starts -print";
    let left = || rig.on_host(2, &format!("find {} {data}", rig.home(2).display()));
    world.expect(0, &["down", "--yes"]);
    assert_eq!(left().lines().count(), 2);
    world.expect(0, &["down", "--volumes", "--yes"]);
    assert_eq!(left(), "");
}

#[test]
fn a_paused_database_resumes_if_the_hosts_end_of_the_connection_is_killed() {
    let Some(rig) = Rig::start(1) else { return };
    let home = rig.home(1);
    let Some(group) = bank(&home) else { return };
    let world = rig.world("");
    write_v2(&world, &format!("{}[volume.data]\n{group}provider = 'own'\n", rig.provider("own")));
    hold_pause(&home);
    world.expect(0, &["up", "--yes"]);
    let pid = bank_pid(&home);

    let mut backup = world.spawn("backup", &["volume", "backup", "data", "first.tar"]);
    until_true("the bank is paused", || is_stopped(pid));
    let watchdog = live_processes().unwrap().find(|(pid, _)| {
        command_line(*pid).is_some_and(|line| line.starts_with(b"levelhead-resume\0"))
            && rig.host_of(pid.as_raw_pid()) == Some(1)
    });
    kill(watchdog.unwrap().1.parent);
    until_true("the bank runs", || !is_stopped(pid));
    assert!(!ended(&mut backup).success());

    release_pause(&home);
    world.expect(0, &["volume", "backup", "data", "data.tar"]);
    assert_balanced(&world.dir().join("data.tar"));
    assert_eq!(bank_pid(&home), pid);
}

#[test]
fn a_lost_host_is_forgotten_with_its_volume_once_that_has_a_successor() {
    let Some(mut rig) = Rig::start(2) else { return };
    let (mut world, dead) = (rig.world(""), Rig::address(2));
    let body = |volume: &str, host: usize| {
        format!(
            "{}[volume.{volume}]\nhost = '{}'\n[group.db]\nprovider = 'own'\n[group.db.boot]\n\
             command = 'sleep 3600'\nvolumes = ['{volume}']\nenv.DIR = '{{volume:{volume}}}'\nsettle = '50ms'\n",
            rig.provider("own"),
            Rig::address(host)
        )
    };
    let (before, after) = (body("old", 2), body("new", 1));
    write_v2(&world, &before);
    world.use_config_copy();
    world.drive();
    world.until_state("converged");
    world.expect(0, &["exec", "db-0", "--", "sh", "-c", "echo saved >$DIR/row"]);
    world.expect(0, &["volume", "backup", "old", "db.tar"]);
    rig.power_off(2);
    world.until_state("held");

    write_v2(&world, &after);
    world.expect(72, &["up", "--yes", "--allow", "empty-data"]);
    world.expect(0, &["volume", "restore", "new", "db.tar", "--stop", "--yes"]);
    world.expect(0, &["host", "forget", &dead, "--yes"]);
    assert_eq!(world.expect(0, &["exec", "db-0", "--", "sh", "-c", "cat $DIR/row"]).out, "saved\n");
    write_v2(&world, &after.replace(&format!(", \"{}\"", Rig::target(2)), ""));
    assert!(!world.expect(0, &["up", "--yes"]).err.contains("volume prune"));
    let status = world.expect(0, &["status"]).out;
    assert!(!status.contains(&dead) && !status.contains("old"), "{status}");
    world.stop_drivers();
    world.expect(0, &["down", "--volumes", "--yes"]);
}

#[cfg(feature = "docker")]
#[test]
fn a_first_container_on_a_host_without_an_engine_is_refused_before_any_node_changes() {
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world("");
    let body = |seconds: u32| {
        format!(
            "{}docker = {{ pull = 'never', host = 'unix:///nonexistent/docker.sock' }}\n\
             [group.web]\nprovider = 'own'\nboot = {{ command = 'sleep {seconds}', settle = '50ms' }}\n",
            rig.provider("own")
        )
    };
    write_v2(&world, &body(3600));
    world.expect(0, &["up", "--yes"]);
    let pids = world.pids();
    write_v2(&world, &(body(3601) + "[group.db]\nprovider = 'own'\nshape.image = 'db:1'\n"));
    let refused = world.expect(71, &["up", "--yes"]).err;
    assert!(
        refused.contains("db on host 10.77.0.11") && refused.contains("needs Docker"),
        "{refused}"
    );
    assert_eq!(world.pids(), pids);
}

#[cfg(feature = "docker")]
#[test]
fn a_group_with_an_image_runs_as_containers_beside_processes() {
    use crate::docker::support::fleet::{Fleet, IMAGE};

    let Some(rig) = Rig::start(2) else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    fleet.world = rig.world("");
    let world = &fleet.world;
    fs::write(world.dir().join("motd"), "from the driver\n").unwrap();
    let body = format!(
        "{}docker.pull = \"never\"\n[volume.db]\nhost = \"10.77.0.12\"\n\
         [group.job]\nprovider = \"own\"\nboot.command = [\"sleep\", \"3600\"]\nboot.settle = \"50ms\"\n\
         [group.db]\nprovider = \"own\"\nshape.image = \"{IMAGE}\"\n[group.db.boot]\n\
         command = [\"sh\", \"-c\", \"cat /motd; exec sleep 3600\"]\ninit = true\nnetworks = [\"none\"]\n\
         files = [\"motd\"]\nmounts = [\"./motd:/motd:ro\"]\n\
         volumes = [\"db:/db\"]\nenv.DIR = \"/db\"\nsettle = \"50ms\"\n",
        rig.provider("own")
    );
    write_v2(world, &body);
    world.expect(0, &["up", "--yes"]);
    assert!(fleet.node("db-0").runs && rig.host_of(world.alive()["job-0"][0]).is_some());
    until_logged(world, &["logs", "db"], "from the driver");
    back_up_and_restore(world);
    world.expect(0, &["stop", "db", "--yes"]);
    let done = world.expect(0, &["run", "db", "--", "sh", "-c", "cat /motd; ls $DIR"]);
    assert!(done.out.contains("from the driver") && done.out.contains("blob"), "{done:?}");
    world.expect(0, &["down", "--volumes", "--yes"]);
    fleet.assert_cleaned_up();
}

#[test]
fn an_interruption_reaches_a_command_and_a_restore_on_the_host() {
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world("");
    let body = rig.provider("own")
        + "[volume.db]\n[group.web]\nprovider = \"own\"\n[group.web.boot]\n\
           command = [\"sleep\", \"3600\"]\nvolumes = [\"db\"]\nenv.DIR = \"{volume:db}\"\n\
           settle = \"50ms\"\n";
    write_v2(&world, &body);
    world.expect(0, &["up", "--yes"]);
    checks::clean_up(&world);

    let sh = |script: &str| world.expect(0, &["exec", "web-0", "--", "sh", "-c", script]).out;
    let dir = sh("cd $DIR; seq 20000 | xargs touch; pwd");
    let dir = dir.trim();
    world.expect(0, &["volume", "snapshot", "db", "many"]);
    sh("find $DIR -type f -delete; touch $DIR/present");
    world.expect(0, &["stop", "web", "--yes"]);
    checks::one_off(&world);
    assert_eq!(world.expect(0, &["run", "web", "--", "sh", "-c", "ls $DIR"]).out, "present\n");
    let mut restore = world.spawn("restore", &["volume", "restore", "db", "many"]);
    let staged = format!("ls -a {dir}/..");
    until_true("the host unpacks the archive", || {
        rig.on_host(1, &staged).contains(".restoring") || restore.try_wait().unwrap().is_some()
    });
    if restore.try_wait().unwrap().is_none() {
        send(&restore, Signal::INT);
    }
    // The signal may come too late, but the exit code must say what happened.
    let is_restored = ended(&mut restore).success();
    let count = rig.on_host(1, &format!("ls {dir} | wc -l"));
    assert_eq!(count.trim(), if is_restored { "20000" } else { "1" });
    world.expect(0, &["down", "--volumes", "--yes"]);
}

#[test]
fn a_journal_from_before_a_move_starts_no_node_on_the_old_copy() {
    let Some(rig) = Rig::start(2) else { return };
    let old = Rig::address(1);
    let new = Rig::address(2);
    let world = rig.world("");
    let body = format!(
        "{}[volume.data]\nhost = '{old}'\n[group.db]\nprovider = 'own'\n[group.db.boot]\n\
         command = 'sleep 3600'\nvolumes = ['data']\nenv.DIR = '{{volume:data}}'\nsettle = '50ms'\n",
        rig.provider("own")
    );
    write_v2(&world, &body);
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["journal", "backup", "journal.db"]);
    let move_to_new = ["volume", "move", "data", &new, "--yes"];
    world.expect(0, &move_to_new);
    world.expect(0, &["exec", "db-0", "--", "sh", "-c", "echo newer >$DIR/row"]);
    world.expect(0, &["down", "--yes"]);

    let shown = world.json(&["journal", "restore", "journal.db"]);
    let hash = shown["hash"].as_str().unwrap();
    world.expect(0, &["journal", "restore", "journal.db", "--confirm", hash]);
    let held = world.expect(72, &["up", "--yes"]);
    assert!(held.err.contains(&format!("levelhead volume move data {new}")), "{held:?}");
    world.expect(72, &move_to_new);
    world.expect(0, &["release", "db-0", "--yes"]);
    world.expect(0, &["up", "--yes"]);
    assert_eq!(world.expect(0, &["exec", "db-0", "--", "sh", "-c", "cat $DIR/row"]).out, "newer\n");
    world.expect(0, &["down", "--volumes", "--yes"]);
}

#[test]
fn a_backup_brings_the_volume_of_a_forgotten_host_back_under_its_name() {
    let Some(mut rig) = Rig::start(2) else { return };
    let (alive, dead) = (Rig::address(1), Rig::address(2));
    let mut world = rig.world("");
    let body = format!(
        "{}[volume.data]\nhost = '{dead}'\n[group.db]\nprovider = 'own'\n[group.db.boot]\n\
         command = 'sleep 3600'\nvolumes = ['data']\nenv.DIR = '{{volume:data}}'\nsettle = '50ms'\n",
        rig.provider("own")
    );
    write_v2(&world, &body);
    world.drive();
    world.until_state("converged");
    world.expect(0, &["exec", "db-0", "--", "sh", "-c", "echo saved >$DIR/row"]);
    world.expect(0, &["volume", "backup", "data", "db.tar"]);
    let restore = ["volume", "restore", "data", "db.tar", "--host", &alive, "--yes"];
    world.expect(71, &restore);
    rig.power_off(2);
    world.until_state("held");

    let forgotten = world.expect(72, &["host", "forget", &dead, "--yes"]);
    assert!(forgotten.err.contains("volume restore data --latest --host"), "{forgotten:?}");
    world.expect(0, &restore);
    assert_eq!(world.expect(0, &["exec", "db-0", "--", "sh", "-c", "cat $DIR/row"]).out, "saved\n");
    world.stop_drivers();
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn latest_backup_is_found_on_its_host_after_the_journal_was_lost() {
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world("");
    let body = format!(
        "{}[volume.data]\nbackup = {{ schedule = '0 0 29 2 *', to = 'archives', host = '{}' }}\n\
         [group.db]\nprovider = 'own'\n[group.db.boot]\ncommand = 'sleep 3600'\n\
         volumes = ['data']\nenv.DIR = '{{volume:data}}'\nsettle = '50ms'\n",
        rig.provider("own"),
        Rig::address(1)
    );
    write_v2(&world, &body);
    let in_node = |script| world.expect(0, &["exec", "db-0", "--", "sh", "-c", script]).out;
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["volume", "backup", "data"]);
    world.expect(0, &["journal", "backup", "old.db"]);
    in_node("echo newer >$DIR/row");
    world.expect(0, &["volume", "backup", "data"]);
    in_node("rm $DIR/row");

    for verb in [&["journal", "quarantine"][..], &["journal", "restore", "old.db"]] {
        let preview = world.json(verb);
        world.expect(0, &[verb, &["--confirm", preview["hash"].as_str().unwrap()]].concat());
    }
    world.expect(0, &["volume", "restore", "data", "--latest", "--stop", "--yes"]);
    assert_eq!(in_node("cat $DIR/row"), "newer\n");
    world.expect(0, &["down", "--volumes", "--yes"]);
}
