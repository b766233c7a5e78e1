//! Scheduled backups from one host to another.

use std::{fs, path::Path};

use super::support::{world, write};
use crate::{
    cli::{guides::blocks, releases::put},
    ssh::support::Rig,
    support::world::{World, until, until_true},
};

const GUIDE: &str = include_str!("../../../../../docs/concepts/volumes.md");
const OFTEN: &str = "*/5 * * * * *";

/// The block of the manual that has `text`, for the hosts of a rig.
fn block(language: &str, text: &str) -> String {
    let block = blocks(GUIDE, language).into_iter().find(|block| block.contains(text)).unwrap();
    block
        .replace("web2.example.com", &Rig::address(2))
        .replace("web3.example.com", &Rig::address(1))
}

fn until_backed_up(world: &World) -> String {
    until("a backup", || {
        Some(world.status()["schedules"][0]["newest_backup"]["archive"].as_str()?.to_owned())
    })
}

#[test]
fn the_manuals_postgresql_is_dumped_while_it_runs_and_restored() {
    if !Path::new("/usr/lib/postgresql").exists() {
        return crate::skip::missing("PostgreSQL");
    }
    let Some(rig) = Rig::start(2) else { return };
    (1..=2).for_each(|host| rig.add_user(host));
    let hosts = rig.provider("servers").replace("root@", "deploy@");
    let body =
        format!("{hosts}[volume.data]\nhost = '10.77.0.11'\n{}", block("toml", "postgres.sh"));
    let mut world = world(&rig, &body);
    put(&world, "db/.keep", "");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/django/postgres.sh");
    fs::copy(script, world.dir().join("db/postgres.sh")).unwrap();
    let sql = |world: &World, text: &str| {
        let psql = format!("psql -h 127.0.0.1 -p $PORT -U postgres -qAtc '{text}'");
        world.expect(0, &["exec", "db", "--", "sh", "-c", &psql]).out
    };
    world.expect(0, &["up", "--yes"]);
    sql(&world, "create table notes as select 42");
    let started = sql(&world, "select pg_postmaster_start_time()");

    write(
        &world,
        &(body.clone() + &block("toml", "volume.dumps.backup").replace("0 3 * * *", OFTEN)),
    );
    world.drive();
    let archive = until_backed_up(&world);
    world.stop_drivers();
    assert_eq!(sql(&world, "select pg_postmaster_start_time()"), started);
    write(&world, &body);
    world.expect(0, &["up", "--yes"]);
    sql(&world, "drop table notes");
    let steps = GUIDE.split_once("To restore PostgreSQL:").unwrap().1.split_once("##").unwrap().0;
    for command in steps.split('`').filter_map(|part| part.strip_prefix("levelhead ")) {
        let command = command.replace("HOST:PATH", &archive) + " --yes";
        world.expect(0, &command.split(' ').collect::<Vec<_>>());
    }
    assert_eq!(sql(&world, "select * from notes"), "42\n");
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn a_volume_that_fills_most_of_its_disk_is_streamed_while_its_writer_is_stopped() {
    let Some(rig) = Rig::start(2) else { return };
    let disk = rig.small_disk(1, ".levelhead/runs", "8m");
    let body = rig.provider("own")
        + "[group.db]\nprovider = 'own'\nboot.command = 'sleep 600'\nboot.volumes = ['data']\n\
           boot.env.DIR = '{volume:data}'\n[volume.data]\nhost = '10.77.0.11'\nmin_free = '1M'\n";
    let mut world = world(&rig, &body);
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["exec", "db", "--", "sh", "-c", "yes | head -c 5000000 > $DIR/table"]);
    assert_eq!(world.json(&["volume", "backup", "data", "data.tar"])["bytes"], 5_000_000);

    let backup =
        |keys: &str| format!("{body}backup = {{ schedule = '{OFTEN}', keep = 1, {keys} }}\n");
    write(&world, &backup("stop = true, host = '10.77.0.12'"));
    world.drive();
    let first = until_backed_up(&world);
    let path = first.strip_prefix("10.77.0.12:").unwrap();
    until_true("a later backup has replaced it", || !Path::new(path).exists());
    let events = world.expect(0, &["events", "--limit", "200"]).out;
    assert!(events.contains("starting db-0") && !events.contains("not stopped"), "{events}");

    write(&world, &backup(&format!("host = '10.77.0.11', to = '{}'", disk.display())));
    until_true("the backup gives up", || {
        world.status()["problems"].to_string().contains("which stay free")
    });
    until_true("the writer runs", || world.status()["nodes"][0]["ready"] == true);
}

#[test]
fn a_writer_is_not_stopped_for_a_backup_whose_host_is_unreachable() {
    let Some(rig) = Rig::start(2) else { return };
    let body = rig.provider("own")
        + "[group.db]\nprovider = 'own'\nboot.command = 'sleep 600'\nboot.volumes = ['data']\n\
           [volume.data]\nhost = '10.77.0.11'\n";
    let mut world = world(&rig, &body);
    world.expect(0, &["up", "--yes"]);
    let before = world.pids();
    rig.stop_sshd(2);
    let backup = format!("backup = {{ schedule = '{OFTEN}', stop = true, host = '10.77.0.12' }}\n");
    write(&world, &(body + &backup));
    world.drive();
    until_true("the backup fails", || {
        world.status()["problems"].to_string().contains("no node was stopped")
    });
    assert_eq!(world.pids(), before);
}
