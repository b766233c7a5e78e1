//! `[retention]` limits the journal, the driver's logs and the archived output.

use std::{
    fs::{self, File},
    path::Path,
    time::{Duration, SystemTime},
};

use crate::{
    cli::guides::{follow, section},
    support::world::{World, servers, until_true},
};

const PAGE: &str = include_str!("../../../../../docs/concepts/journal.md");

fn rows(world: &World, table: &str) -> i64 {
    let db = rusqlite::Connection::open(world.state().join("journal.db")).unwrap();
    db.query_row(&format!("SELECT count(*) FROM {table}"), [], |row| row.get(0)).unwrap()
}

fn age(path: &Path, days: u64) {
    let time = SystemTime::now() - Duration::from_secs(days * 86_400);
    File::open(path).unwrap().set_modified(time).unwrap();
}

#[test]
fn the_example_limits_logs_and_archives() {
    let page = section(PAGE, "Retention");
    let example = page.split("```").nth(1).unwrap().trim_start_matches("toml");
    let (mut world, mut seen) =
        (World::new(&format!("{}{example}", servers("web", 1))), String::new());
    follow(&world, page, |_, text| seen.push_str(text));
    assert!(seen.contains("retention: events.max_age 90d, events.max_rows 10000"), "{seen}");

    let log = |day: u64, days| {
        let path = world.state().join(format!("logs/levelhead.2020-01-{day}.log"));
        fs::write(&path, "a line\n").unwrap();
        age(&path, days);
        path
    };
    let (old, kept): (_, Vec<_>) = (log(10, 31), (11..20).map(|day| log(day, 29)).collect());
    let [gone, recent] = [(1, 8), (2, 6)].map(|(attempt, days)| {
        let dir = world.state().join(format!("providers/process/.last.web-0/web-0.{attempt}"));
        fs::create_dir_all(&dir).unwrap();
        age(&dir, days);
        dir
    });
    world.drive();
    until_true("the old files are deleted", || !old.exists() && !gone.exists());
    assert!(recent.exists() && kept.iter().all(|path| path.exists()));
}

#[test]
fn small_limits_prune_history_and_files_and_leave_the_run_intact() {
    let limits = "[retention]\nevents.max_rows = 5\noperations.max_rows = 1\n\
                  logs.max_size = \"4K\"\noutput.max_size = \"4K\"\n";
    let chatty =
        crate::support::world::group("web", 1, r#"["sh", "-c", "seq 20000; exec sleep 86394"]"#);
    let mut world = World::new(&format!("{chatty}{limits}"));
    world.expect(0, &["up", "--yes", "FILE"]);
    world.expect(0, &["restart", "web", "--yes", "--file", "FILE"]);
    assert_eq!((rows(&world, "event"), rows(&world, "operation")), (5, 1));
    world.expect(0, &["journal", "verify"]);
    until_true("the output is rotated", || {
        let output = world.expect(0, &["logs", "web-0", "--tail", "100000", "--file", "FILE"]).out;
        output.contains("20000") && output.lines().count() < 2_000
    });

    let (pids, log) = (world.pids(), world.state().join("logs/levelhead.2999-01-01.log"));
    fs::write(&log, "a line\n".repeat(2_000)).unwrap();
    world.drive();
    until_true("the newest log is cut", || (1..4_096).contains(&fs::metadata(&log).unwrap().len()));
    world.until_state("converged");
    assert_eq!(world.pids(), pids);
}

#[test]
fn lowering_a_limit_backs_up_the_journal_first() {
    let file = |limits: &str| format!("{}[retention]\n{limits}\n", servers("web", 1));
    let mut world = World::new(&file("events.max_rows = 100"));
    let backups = world.state().join("backups");
    world.expect(0, &["up", "--yes"]);
    world.write(&file("events.max_rows = 200\nlogs.max_age = '1d'"));
    world.expect(0, &["up", "--yes"]);
    assert!(!backups.exists(), "nothing was lowered in the journal");

    let before = rows(&world, "event");
    world.write(&file("events.max_rows = 2"));
    fs::write(&backups, "in the way").unwrap();
    let refused = world.expect(66, &["up", "--yes"]).err;
    assert!(refused.contains("cannot back up the journal before lowering"), "{refused}");
    assert!(refused.contains("History beyond the new [retention] is deleted"), "{refused}");
    assert!(rows(&world, "event") >= before);

    fs::remove_file(&backups).unwrap();
    world.drive();
    until_true("the driver applies the file", || rows(&world, "event") < before);
    let backup = fs::read_dir(&backups).unwrap().next().unwrap().unwrap().path();
    world.expect(0, &["journal", "verify", backup.to_str().unwrap()]);
    let db = rusqlite::Connection::open(backup).unwrap();
    let kept: i64 = db.query_row("SELECT count(*) FROM event", [], |row| row.get(0)).unwrap();
    assert!(kept >= before, "{kept} of {before} events");
}

#[test]
fn events_and_operations_expire_by_age() {
    let limits = "[retention]\nevents.max_age = '1d'\noperations.max_age = '1d'\n";
    let world = World::new(&(servers("web", 1) + limits));
    world.expect(0, &["up", "--yes"]);
    let db = rusqlite::Connection::open(world.state().join("journal.db")).unwrap();
    let first = |column: &str, table: &str| -> i64 {
        db.query_row(&format!("SELECT min({column}) FROM {table}"), [], |row| row.get(0)).unwrap()
    };
    world.expect(0, &["restart", "web", "--yes"]);
    assert_eq!((first("seq", "event"), first("id", "operation")), (1, 1));
    world.write(&(servers("web", 1) + &limits.replace("1d", "1s")));
    world.expect(0, &["up", "--yes"]);
    until_true("the first event and operation have expired", || {
        world.expect(0, &["restart", "web", "--yes"]);
        first("seq", "event") > 1 && first("id", "operation") > 1
    });
    world.expect(0, &["journal", "verify"]);
}

#[test]
fn up_gives_the_driver_a_new_size_of_output() {
    let mut world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes"]);
    world.drive();
    world.until_state("converged");
    world.write(&(servers("web", 1) + "[retention]\noutput.max_size = '2M'\n"));
    until_true("the driver has read the file", || world.status()["file"]["problem"].is_string());
    let problem = world.status()["file"]["problem"].to_string();
    assert!(problem.contains("`retention.output.max_size`") && problem.contains("levelhead up"));
    assert!(!problem.contains("provider confirm"), "{problem}");
    let said = world.expect(0, &["up", "--yes"]).err;
    assert!(said.replace('"', "").contains("output.max_size: 2M"), "{said}");
    assert!(world.status()["file"]["problem"].is_null());
}
