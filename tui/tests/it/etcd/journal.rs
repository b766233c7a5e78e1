//! `levelhead journal` on a run in etcd, and moves between the stores.

use std::{fs, thread, time::Duration};

use checkpoint::etcd::{Cluster, Location, Settings, location};

use super::rig::{Machine, PREFIX, Rig};
use crate::support::world::{Done, servers, until_true};

fn rig() -> Rig {
    let mut rig = Rig::new(1);
    rig.store = rig.store.replace("4s", "2s");
    rig
}

fn journal(machine: &Machine, code: i32, words: &str) -> Done {
    let words = ["journal"].into_iter().chain(words.split(' ')).chain(["--file", "FILE"]);
    machine.expect(code, &words.collect::<Vec<_>>())
}

/// Previews a change, and runs the command that the preview suggests.
fn confirm(machine: &Machine, words: &str) {
    let preview = journal(machine, 0, words).out;
    let done = machine.paste(preview.lines().find_map(|it| it.strip_prefix("next: ")).unwrap());
    assert_eq!(done.code, 0, "{done:?}");
}

fn choose(machine: &Machine, from: &str, to: &str) {
    let text = fs::read_to_string(machine.file()).unwrap();
    machine.write_raw(&text.replace(&format!("kind = \"{from}\""), &format!("kind = \"{to}\"")));
}

fn up(machine: &Machine) {
    machine.expect(0, &["up", "--yes", "FILE"]);
}

fn scale(machine: &Machine, code: i32, count: u32) -> Done {
    machine.expect(code, &["scale", &format!("web={count}"), "--yes", "--file", "FILE"])
}

/// The process ids of the run's nodes.
fn nodes(rig: &Rig) -> Vec<i32> {
    crate::support::processes::workload_pids(&rig.uuid).into_values().flatten().collect()
}

#[test]
fn a_run_moves_to_etcd_and_back_and_the_old_store_refuses_drivers() {
    let rig = rig();
    let (mut first, second) = (rig.machine(&servers("web", 1)), rig.machine(&servers("web", 1)));
    choose(&first, "etcd", "sqlite");
    up(&first);
    let before = nodes(&rig);
    journal(&first, 65, "move --to etcd");
    choose(&first, "sqlite", "etcd");
    assert!(journal(&first, 0, "move --to etcd").next().contains("levelhead driver"));
    assert!(journal(&second, 0, "inspect").out.contains("web-0"));
    choose(&first, "etcd", "sqlite");
    first.expect(71, &["driver", "FILE"]);

    choose(&first, "sqlite", "etcd");
    first.start(&[]);
    rig.until_leader(&first);
    journal(&first, 71, "move --to sqlite");
    assert!(journal(&second, 71, "move --to sqlite").err.contains(&first.pid().to_string()));
    first.signal(rustix::process::Signal::TERM);
    first.exited();

    assert!(journal(&first, 0, "move --to sqlite").next().contains("store.kind"));
    assert!(second.expect(71, &["driver", "FILE"]).err.contains("was moved"));
    journal(&second, 71, "move --to sqlite");
    choose(&second, "etcd", "sqlite");
    assert!(second.expect(71, &["plan", "FILE"]).err.contains("was moved"));
    choose(&first, "etcd", "sqlite");
    up(&first);
    assert_eq!((before.len(), nodes(&rig)), (1, before));
}

#[test]
fn a_killed_move_leaves_at_most_one_store_in_use_and_can_be_repeated() {
    let rig = rig();
    let machine = rig.machine(&servers("web", 1));
    up(&machine);
    // A move to etcd stores the providers of its own file.
    let export = || {
        let rows = journal(&machine, 0, "export").out;
        rows.lines().filter(|row| !row.contains("/applied.json")).collect::<String>()
    };
    let (before, rows) = (nodes(&rig), export());
    let settings = Settings::new(rig.etcd.endpoints(), PREFIX);
    let cluster = Cluster::new(settings, rig.uuid.parse().unwrap(), machine.state()).unwrap();
    let is_here = || location(machine.state()).unwrap() == Location::Sqlite;
    let run_key = || rig.etcd.ctl(&["get", &format!("{PREFIX}/run")]);
    let mut killed = 0;
    // Each move is killed as soon as one of its steps can be seen.
    for (step, to) in (0..3).flat_map(|step| [(step, "sqlite"), (step, "etcd")]) {
        let (was_here, was_in_etcd) = (is_here(), cluster.holds_journal().unwrap());
        let mut child = machine.spawn("move", &["journal", "move", "--to", to, "--file", "FILE"]);
        let is_due = || match step {
            0 => cluster.drivers().unwrap().leader.is_some(),
            1 => is_here() != was_here,
            _ => cluster.holds_journal().unwrap() != was_in_etcd,
        };
        while !is_due() && child.try_wait().unwrap().is_none() {
            thread::sleep(Duration::from_micros(200));
        }
        child.kill().unwrap();
        killed += usize::from(child.wait().unwrap().code().is_none());
        assert!(!(is_here() && cluster.holds_journal().unwrap()), "{to}: {}", run_key());
        journal(&machine, 0, &format!("move --to {to}"));
        assert_eq!((is_here(), cluster.holds_journal().unwrap()), (to == "sqlite", to == "etcd"));
    }
    assert!(killed > 0, "every move finished before it was killed");
    assert_eq!(export(), rows);
    up(&machine);
    assert_eq!(nodes(&rig), before);
}

#[test]
fn a_credential_in_the_history_stays_out_of_etcd() {
    let rig = rig();
    let body = servers("web", 1);
    let machine = rig.machine(&format!("{body}[group.web.boot.env]\nDB_PASSWORD = \"hunter22\"\n"));
    choose(&machine, "etcd", "sqlite");
    up(&machine);
    rig.write(&machine, &body);
    choose(&machine, "etcd", "sqlite");
    up(&machine);
    machine.expect(0, &["restart", "--rolling", "web", "--yes", "--file", "FILE"]);
    choose(&machine, "sqlite", "etcd");
    let refused = journal(&machine, 71, "move --to etcd");
    assert!(
        refused.err.contains("DB_PASSWORD") && !refused.err.contains("hunter22"),
        "{refused:?}"
    );
    assert_eq!(rig.etcd.ctl(&["get", "--prefix", PREFIX]), "");
    confirm(&machine, "compact --older-than 0s --keep 1");
    journal(&machine, 0, "move --to etcd");
}

#[test]
fn maintenance_changes_the_journal_of_every_machine() {
    let rig = rig();
    let (first, second) = (rig.machine(&servers("web", 1)), rig.machine(&servers("web", 1)));
    up(&first);
    journal(&second, 0, "backup one.db");
    scale(&first, 0, 2);
    assert!(journal(&second, 0, "inspect").out.contains("web-1"));
    confirm(&second, "compact --older-than 0s --keep 1");
    assert!(journal(&first, 0, "inspect events").out.contains("compacted"));
    assert_eq!(second.state().join("backups").read_dir().unwrap().count(), 1);
    confirm(&second, "restore one.db");
    assert!(!journal(&first, 0, "inspect").out.contains("web-1"));
    confirm(&second, "quarantine");
    assert!(!journal(&first, 0, "inspect").out.contains("web-0"));
    assert!(journal(&first, 0, "verify").out.contains("etcd:/levelhead/it is healthy"));
}

#[test]
fn damage_to_a_copy_or_to_etcd_is_found_and_repaired() {
    let rig = rig();
    let machine = rig.machine(&servers("web", 1));
    up(&machine);
    journal(&machine, 0, "backup one.db");
    fs::write(machine.state().join("journal.db"), "no database".repeat(999)).unwrap();
    fs::remove_file(machine.state().join("journal.db-wal")).unwrap_or_default();
    assert!(scale(&machine, 66, 1).next().contains("journal resync"));
    assert!(journal(&machine, 66, "verify").next().contains("journal resync"));
    journal(&machine, 0, "resync");
    journal(&machine, 0, "verify");

    // The copy is intact, so only a download shows this.
    rig.etcd.ctl(&["del", "--prefix", &format!("{PREFIX}/log/")]);
    assert!(journal(&machine, 66, "verify").next().contains("journal restore"));
    confirm(&machine, "restore one.db");
    journal(&machine, 0, "verify");
}

#[test]
fn damage_to_a_row_of_a_copy_never_reaches_etcd() {
    let rig = rig();
    let machine = rig.machine(&servers("web", 1));
    up(&machine);
    let before = nodes(&rig);
    let db = rusqlite::Connection::open(machine.state().join("journal.db")).unwrap();
    assert_eq!(db.execute("UPDATE record SET record = CAST('junk' AS BLOB)", []).unwrap(), 1);
    drop(db);
    assert!(journal(&machine, 0, "repair").out.contains("nothing to repair"));
    assert!(journal(&machine, 66, "move --to sqlite").next().contains("journal resync"));
    confirm(&machine, "compact --older-than 0s --keep 1");
    journal(&machine, 0, "verify");
    up(&machine);
    assert_eq!(nodes(&rig), before);
}

#[test]
fn a_run_survives_a_restored_and_an_emptied_etcd() {
    let mut rig = rig();
    let (first, fresh) = (rig.machine(&servers("web", 1)), rig.machine(&servers("web", 1)));
    up(&first);
    journal(&first, 71, "accept-restore");
    rig.etcd.save();
    scale(&first, 0, 2);
    let before = nodes(&rig);
    rig.etcd.kill(0);
    assert!(journal(&first, 0, "backup two.db").err.contains("this machine's copy"));
    journal(&first, 69, "verify");

    rig.etcd.restore();
    assert!(first.expect(71, &["driver", "FILE"]).next().contains("journal accept-restore"));
    journal(&first, 70, "accept-restore --confirm 000000000000");
    confirm(&first, "accept-restore");
    scale(&first, 0, 2);

    rig.etcd.ctl(&["del", "--prefix", PREFIX]);
    assert!(first.expect(71, &["driver", "FILE"]).next().contains("journal accept-restore"));
    confirm(&first, "accept-restore");
    journal(&first, 0, "verify");

    rig.etcd.ctl(&["del", "--prefix", PREFIX]);
    confirm(&fresh, &format!("restore {}", first.dir().join("two.db").display()));
    assert!(journal(&first, 71, "accept-restore").next().contains("journal resync"));
    journal(&first, 0, "resync");
    scale(&first, 0, 2);
    assert_eq!(nodes(&rig), before);
}

fn add_token(machine: &Machine, name: &str) {
    machine.expect(0, &["token", "add", name, "--file", "FILE"]);
}

fn has_token(machine: &Machine, name: &str) -> bool {
    machine.tokens().all().unwrap().iter().any(|token| token.name == name)
}

#[test]
fn drivers_keep_their_documents_when_etcd_is_emptied_under_them() {
    let rig = rig();
    let [mut first, mut second, fresh] = [(); 3].map(|()| rig.machine(&servers("web", 0)));
    first.start(&[]);
    rig.until_leader(&first);
    second.start(&[]);
    rig.until_standby(&second);
    add_token(&first, "ada");
    until_true("the standby has the token", || has_token(&second, "ada"));

    rig.etcd.ctl(&["del", "--prefix", PREFIX]);
    for machine in [&mut first, &mut second] {
        assert_eq!(machine.exited(), 71);
        assert!(has_token(machine, "ada") && driver::Applied::read(machine.state()).is_some());
    }
    confirm(&first, "accept-restore");
    fresh.status();
    assert!(has_token(&fresh, "ada"));
}

#[test]
fn a_restored_etcd_does_not_roll_back_a_token_that_was_added_without_a_driver() {
    let mut rig = rig();
    let [first, fresh] = [(); 2].map(|()| rig.machine(&servers("web", 0)));
    up(&first);
    add_token(&first, "ada");
    rig.etcd.save();
    add_token(&first, "bob");
    rig.etcd.kill(0);
    rig.etcd.restore();

    assert!(first.expect(0, &["status", "FILE"]).out.contains("journal accept-restore"));
    assert!(has_token(&first, "bob"));
    confirm(&first, "accept-restore");
    for machine in [&first, &fresh] {
        machine.status();
        assert!(has_token(machine, "bob"));
    }
}

#[test]
fn a_foreground_standby_counts_as_the_driver_of_its_machine() {
    let rig = rig();
    let [mut first, mut second] = [(); 2].map(|()| rig.machine(&servers("web", 1)));
    up(&first);
    journal(&first, 0, "backup one.db");
    first.start(&[]);
    rig.until_leader(&first);
    second.start(&[]);
    rig.until_standby(&second);

    let pid = second.pid();
    for (code, words) in [
        (0, &["up", "-d", "--yes"][..]),
        (0, &["driver", "-d"]),
        (71, &["driver"]),
        (71, &["driver", "--stop"]),
    ] {
        let done = second.expect(code, words);
        assert!(done.err.contains(&format!("a driver (process {pid})")), "{done:?}");
    }
    assert_eq!(rig.drivers().standbys.len(), 1);
    let refused = journal(&first, 71, "restore one.db").err;
    assert!(refused.contains(&format!("standby: pid {pid} ")), "{refused}");
    assert!(refused.contains(&format!("leader: pid {} ", first.pid())), "{refused}");
}
