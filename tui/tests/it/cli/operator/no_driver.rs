//! `status` and `explain` while no driver runs.

use serde_json::{Value, json};

use crate::support::world::{World, group, kill, node, until, until_true};

#[test]
fn dead_processes_are_not_shown_as_ready() {
    let world = World::new(&group("web", 4, r#"["sleep", "600"]"#));
    world.expect(0, &["up", "FILE", "--yes"]);
    let events = world.events();
    let pids = world.pids();
    kill(pids["web-0"]);
    let view =
        until("the death is seen", || Some(world.status()).filter(|view| view["ready"] == 3));
    assert_eq!((&node(&view, "web-0")["ready"], &view["stale"]), (&false.into(), &Value::Null));
    let explained = world.json(&["explain", "web-0", "--file", "FILE"]);
    assert_eq!(explained[0]["ready"], false);

    pids.values().skip(1).copied().for_each(kill);
    until_true("all deaths are seen", || world.status()["ready"] == 0);
    let text = world.expect(0, &["status", "FILE"]).out;
    assert!(text.contains("web-0  Failed") && text.contains("signal 9"), "{text}");
    assert!(!text.contains("Backoff") && !text.contains("terminating"), "{text}");
    assert_eq!(world.events(), events, "status writes nothing");
}

#[test]
fn nodes_that_cannot_be_inspected_are_marked_as_stale() {
    let world = World::new(&group("web", 1, r#"["sleep", "600"]"#));
    world.expect(0, &["up", "FILE", "--yes"]);
    // Without a valid file, no provider can be reached.
    let valid = std::fs::read_to_string(world.file()).unwrap();
    world.write("[group.web]\n");
    assert_eq!(world.status()["stale"], json!(["web-0"]));
    assert!(world.expect(0, &["status", "FILE"]).out.contains("stale, not inspected"));
    world.write_raw(&valid);
}

#[test]
fn list_of_all_runs_inspects_nodes_or_marks_its_counts_as_stale() {
    let dir = tempfile::tempdir().unwrap();
    let state = dir.path().join("levelhead/it");
    let world = World::at(dir, state, &group("web", 2, r#"["sleep", "600"]"#));
    world.expect(0, &["up", "FILE", "--yes"]);
    let listed = || {
        let mut all = world.command(&["status", "--all"]);
        let listed = all.env("XDG_STATE_HOME", world.dir()).output().unwrap();
        String::from_utf8([listed.stdout, listed.stderr].concat()).unwrap()
    };
    kill(world.pids()["web-0"]);
    until_true("the death is seen", || listed().contains(" 1/2 "));

    let valid = std::fs::read_to_string(world.file()).unwrap();
    world.write("[group.web]\n");
    let listed = listed();
    assert!(listed.contains("2/2*") && listed.contains("* stale"), "{listed}");
    world.write_raw(&valid);
}
