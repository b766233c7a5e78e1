//! Edits that are not running yet: the notes of the verbs, and the console's keys to load and attach.

use std::fs;

use super::tmux::Terminal;
use crate::support::world::{World, group, until_true};

/// `web` runs from the working copy, `zip` from a release, and `x-db` runs none of the code.
fn running_old_code() -> World {
    let declared = |name, keys| group(name, 1, &format!("['sh', 'app.sh']\n{keys}"));
    let groups = [
        declared("web", "workdir = 'app'\ntty = true"),
        declared("zip", "source = 'app'\nscratch = 'data.json'"),
        group("x-db", 1, "['sleep', '86400']\nworkdir = 'app'"),
    ];
    let world = World::new(&groups.concat());
    let app = world.dir().join("app");
    fs::create_dir(&app).unwrap();
    let script = ". ./lib.sh; date > data.json; read name; echo hello $name; exec sleep 86400";
    fs::write(app.join("app.sh"), script).unwrap();
    fs::write(app.join("lib.sh"), "echo first").unwrap();
    world.expect(0, &["up", "--yes"]);
    assert!(world.status()["edited"].is_null());
    fs::write(app.join("lib.sh"), "echo second").unwrap();
    world
}

#[test]
fn up_and_restart_name_the_command_that_loads_an_edit() {
    let world = running_old_code();
    let said = world.expect(0, &["restart", "zip", "--yes"]).err;
    assert!(said.contains("note: zip: the working copy differs"), "{said}");
    let said = world.expect(0, &["up", "--yes"]).err;
    let note = said.lines().find(|line| line.starts_with("note: web: app/lib.sh changed"));
    assert_eq!(world.status()["edited"][0]["group"], "web");
    let command = note.expect(&said).split('`').nth(1).unwrap();
    let said = world.paste(&format!("{command} --yes")).err;
    assert!(!said.contains("changed after") && world.status()["edited"].is_null(), "{said}");
}

#[test]
fn a_small_console_loads_both_kinds_of_edit_and_attaches() {
    let world = running_old_code();
    let Some(terminal) = Terminal::open(&world, 80, 24) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["zip-0", "\nfirst", "D loads: web (app/lib.sh)"]);
    terminal.press(&["D"]);
    terminal.confirm(&["Apply plan?  restart web"]);
    terminal.shows(&["\nsecond", "D loads: zip", "3 of 3 nodes ready"]);

    terminal.press(&["i"]);
    terminal.shows(&["Attached to web-0"]);
    terminal.enter("you");
    terminal.shows(&["hello you"]);
    terminal.press(&["C-]"]);
    terminal.shows(&["detached from web-0"]);

    terminal.press(&["D"]);
    terminal.confirm(&["Apply plan?  up"]);
    until_true("the edit is deployed", || world.run(&["logs", "zip"]).out.contains("second"));
    until_true("no edit is left", || !terminal.screen().contains("D loads"));
}
