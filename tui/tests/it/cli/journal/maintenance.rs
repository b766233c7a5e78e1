//! Verifying, backing up, restoring, quarantining and compacting the journal, without harming
//! nodes.

use std::{fs, path::Path};

use serde_json::Value;

use crate::support::world::{World, servers, until, until_true};

/// The name and contents of every journal file, including auxiliary ones.
fn journal_files(world: &World) -> Vec<(String, Vec<u8>)> {
    let mut files: Vec<_> = fs::read_dir(world.state())
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.is_file())
        .map(|path| {
            (path.file_name().unwrap().to_string_lossy().into_owned(), fs::read(path).unwrap())
        })
        .collect();
    files.sort();
    files
}

/// Replaces every `from` with `to` in the raw bytes of a file.
fn replace_bytes(path: &Path, from: &str, to: &str) {
    let mut bytes = fs::read(path).unwrap();
    assert_eq!(from.len(), to.len());
    let places: Vec<usize> = bytes
        .windows(from.len())
        .enumerate()
        .filter_map(|(at, found)| (found == from.as_bytes()).then_some(at))
        .collect();
    assert!(!places.is_empty());
    for at in places {
        bytes[at..at + to.len()].copy_from_slice(to.as_bytes());
    }
    fs::write(path, bytes).unwrap();
}

/// Healthy exits with 0, degraded with 73 and unrecoverable with 66. It also works while a driver
/// runs.
#[test]
fn verify_distinguishes_three_integrity_levels() {
    let mut world = World::new(&servers("web", 2));
    world.expect(66, &["journal", "verify"]);
    world.drive();
    world.expect(0, &["up", "--yes", "FILE"]);
    let report = world.json(&["journal", "verify"]);
    assert_eq!(
        (&report["integrity"], &report["manifest"]["rows"]["record"]),
        (&"healthy".into(), &2.into())
    );
    world.end_driver(rustix::process::Signal::TERM);
    let journal = world.state().join("journal.db");
    let whole = fs::read(&journal).unwrap();
    replace_bytes(&journal, "\"name\":\"handed-off\"", "\"name\":\"handed-oof\"");
    let degraded = world.expect(73, &["journal", "verify"]);
    assert!(degraded.out.contains("record     web-0"), "{degraded:?}");
    let bytes = fs::read(&journal).unwrap();
    fs::write(&journal, &bytes[..bytes.len() / 2]).unwrap();
    let lost = world.expect(66, &["journal", "verify"]);
    assert!(lost.out.contains("unrecoverable") && lost.err.contains("journal restore"), "{lost:?}");
    assert!(!lost.err.contains("journal verify"), "verify does not suggest itself: {lost:?}");
    fs::write(&journal, whole).unwrap();
    world.expect(0, &["down", "--yes", "FILE"]);
}

/// Two nodes from generation 2. An empty journal starts at generation 1, so it derives neither
/// node's identity.
fn second_generation_run() -> World {
    let world = World::new(&servers("web", 0));
    world.expect(0, &["up", "--yes", "FILE"]);
    world.write(&servers("web", 2));
    world.expect(0, &["up", "--yes", "FILE"]);
    world
}

/// A deleted or emptied journal is not mistaken for a new run. No command changes a file, and the
/// suggested recovery keeps the nodes.
#[test]
fn lost_journal_is_reported_by_every_command() {
    type Lose = fn(&Path);
    let lose: [(&str, Lose); 2] = [
        ("it is missing", |path| fs::remove_file(path).unwrap()),
        ("it is empty", |path| fs::write(path, b"").unwrap()),
    ];
    for (why, lose) in lose {
        let mut world = second_generation_run();
        let pids = world.pids();
        lose(&world.state().join("journal.db"));
        let before = journal_files(&world);
        let hash = "0".repeat(64);
        for words in [
            &["driver", "FILE"] as &[&str],
            &["up", "--yes", "FILE"],
            &["down", "--yes", "FILE"],
            &["plan", "FILE"],
            &["plan", "--offline", "FILE"],
            &["apply", "--confirm", &hash, "FILE"],
            &["status", "FILE"],
            &["status", "--fixture", "FILE"],
            &["doctor", "--file", "FILE"],
            &["events", "FILE"],
            &["explain", "web", "--file", "FILE"],
            &["recovery", "--file", "FILE"],
            &["recovery", "show", "1", "--file", "FILE"],
            &["ownership", "status", "--file", "FILE"],
            &["export", "FILE"],
            &["journal", "verify"],
            &["journal", "inspect", "events"],
            &["journal", "backup", "copy.db"],
        ] {
            let reported = world.expect(66, words);
            let all = format!("{}{}", reported.out, reported.err);
            assert!(
                all.contains(&format!("{why}, although this directory had a journal")),
                "{reported:?}"
            );
            let suggests_restore = reported.err.contains("journal restore BACKUP");
            let asks_first = words[0] == "journal" && reported.err.contains("journal verify");
            assert!(suggests_restore || asks_first, "{words:?}: {reported:?}");
            assert!(journal_files(&world) == before, "{words:?} changed a file");
        }
        let shown = world.json(&["journal", "quarantine"]);
        world.expect(0, &["journal", "quarantine", "--confirm", shown["hash"].as_str().unwrap()]);
        world.drive();
        until_true("the driver reports the orphan", || !world.status()["orphans"][0].is_null());
        assert_eq!(world.status()["orphans"].as_array().unwrap().len(), 2);
        assert_eq!(world.pids(), pids, "an orphan is left alone");
        world.end_driver(rustix::process::Signal::TERM);
    }
}

/// Every command exits with 66, suggests recovery commands and changes no file. The new journal
/// after `quarantine` keeps the fence, and no node is stopped.
#[test]
fn damaged_journal_is_untouched_until_quarantined() {
    let mut world = second_generation_run();
    let pids = world.pids();
    let journal = world.state().join("journal.db");
    let whole = fs::read(&journal).unwrap();
    let mut bytes = whole.clone();
    bytes[4_096..].fill(0x5a);
    fs::write(&journal, &bytes).unwrap();
    let before = journal_files(&world);
    for words in [
        &["up", "--yes", "FILE"] as &[&str],
        &["driver", "FILE"],
        &["status", "FILE"],
        &["plan", "FILE"],
        &["down", "--yes", "FILE"],
        &["events", "FILE"],
    ] {
        let refused = world.expect(66, words);
        for way in
            ["journal verify", "journal restore", "journal quarantine", "nothing was changed"]
        {
            assert!(refused.err.contains(way), "{words:?}: {refused:?}");
        }
        assert!(journal_files(&world) == before, "{words:?} changed a file");
    }
    let shown = world.json(&["journal", "quarantine"]);
    let hash = shown["hash"].as_str().unwrap();
    world.expect(70, &["journal", "quarantine", "--confirm", &"0".repeat(64)]);
    assert!(journal_files(&world) == before);
    world.expect(0, &["journal", "quarantine", "--confirm", hash]);
    let aside = fs::read_dir(world.state().join("quarantine")).unwrap().next().unwrap().unwrap();
    assert!(fs::read(aside.path().join("journal.db")).unwrap() == bytes, "kept as it was");
    world.drive();
    until_true("the driver reports the orphan", || !world.status()["orphans"][0].is_null());
    let view = world.status();
    assert!(view["driver"]["fence"].as_u64().unwrap() > 1, "{view}");
    assert_eq!(
        view["drift"].as_array().unwrap().iter().filter(|d| d["kind"] == "unmanaged").count(),
        2
    );
    assert_eq!(world.pids(), pids, "an orphan is left alone");
    world.end_driver(rustix::process::Signal::TERM);
    // Copy the old journal back by hand. Its fence is stale, and the driver must exceed it.
    fs::write(&journal, whole).unwrap();
    world.expect(0, &["down", "--yes", "FILE"]);
}

/// Such nodes are reported as orphans, and the backup's old fence is not reused.
#[test]
fn restore_keeps_nodes_missing_from_the_backup() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.expect(0, &["up", "--yes", "FILE"]);
    world.expect(0, &["journal", "backup", "one.db"]);
    world.expect(65, &["journal", "backup", "one.db"]);
    world.expect(0, &["journal", "verify", "one.db"]);
    world.expect(0, &["scale", "web=2", "--yes", "--file", "FILE"]);
    world.expect(71, &["journal", "restore", "one.db"]);
    world.end_driver(rustix::process::Signal::KILL);
    let pids = world.pids();
    let later = world.dir().join("later.db");
    world.expect(0, &["journal", "backup", "later.db"]);
    let shown = world.json(&["journal", "restore", "one.db", "--dry-run"]);
    let hash = shown["hash"].as_str().unwrap().to_owned();
    let done = world.json(&["journal", "restore", "one.db", "--confirm", &hash]);
    let fence = done["preview"]["fence"].as_u64().unwrap();
    world.expect(70, &["journal", "restore", "one.db", "--confirm", &hash]);
    world.drive();
    let view = until("the orphan is reported", || {
        Some(world.status()).filter(|view| view["drift"].to_string().contains("web-1"))
    });
    assert!(view["driver"]["fence"].as_u64().unwrap() > fence, "{view}");
    assert_eq!(world.pids(), pids, "the node that the backup does not know runs on");
    world.end_driver(rustix::process::Signal::TERM);
    // The later backup includes the node, so restoring it repairs the run.
    let shown = world.json(&["journal", "restore", later.to_str().unwrap()]);
    world.expect(
        0,
        &[
            "journal",
            "restore",
            later.to_str().unwrap(),
            "--confirm",
            shown["hash"].as_str().unwrap(),
        ],
    );
    world.expect(0, &["up", "--yes", "--timeout", "60s", "FILE"]);
    assert_eq!(
        fs::read_dir(world.state().join("quarantine")).unwrap().count(),
        2,
        "nothing is deleted"
    );
    world.expect(0, &["down", "--yes", "FILE"]);
}

/// Compaction is previewed, confirmed and backed up. It is refused while a driver runs.
#[test]
fn run_continues_after_compaction() {
    let mut world = World::new(&servers("web", 2));
    world.drive();
    world.expect(0, &["up", "--yes", "FILE"]);
    world.expect(71, &["journal", "compact"]);
    world.end_driver(rustix::process::Signal::TERM);
    let words = ["journal", "compact", "--keep", "4"];
    let shown = world.json(&words);
    let confirm = [&words[..], &["--confirm", shown["hash"].as_str().unwrap()]].concat();
    let done = world.json(&confirm);
    assert_eq!(done["integrity"], "healthy");
    assert!(done["bytes"].as_u64().unwrap() <= done["preview"]["bytes"].as_u64().unwrap());
    world.expect(0, &["journal", "verify", done["backup"].as_str().unwrap()]);
    world.expect(70, &confirm);
    assert!(world.events().len() <= 5, "four, and that of the compaction");
    let pids = world.pids();
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(world.pids(), pids);
    world.expect(0, &["down", "--yes", "FILE"]);
}

/// This works without the config file too. Invalid arguments have their exit code.
#[test]
fn rows_are_shown_as_tables_and_json() {
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes", "FILE"]);
    fs::rename(world.file(), world.dir().join("away.toml")).unwrap();
    for what in ["operations", "steps", "events", "passes", "records", "web-0"] {
        let table = world.expect(0, &["journal", "inspect", what]).out;
        assert!(table.lines().count() > 1, "{what}: {table}");
        let lines = world.expect(0, &["journal", "inspect", what, "--json"]).out;
        assert!(lines.lines().all(|line| serde_json::from_str::<Value>(line).is_ok()), "{lines}");
    }
    let all = world.expect(0, &["journal", "export"]).out;
    assert!(all.lines().all(|line| serde_json::from_str::<Value>(line).is_ok()), "{all}");
    world.expect(0, &["journal", "export", "rows.jsonl"]);
    assert_eq!(fs::read_to_string(world.dir().join("rows.jsonl")).unwrap(), all);
    world.expect(65, &["journal", "export", "rows.jsonl"]);
    world.expect(65, &["journal", "inspect", "weather"]);
    world.expect(64, &["journal", "mend"]);
    world.expect(66, &["journal", "restore", "rows.jsonl"]);
    fs::rename(world.dir().join("away.toml"), world.file()).unwrap();
    world.expect(0, &["down", "--yes", "FILE"]);
}
