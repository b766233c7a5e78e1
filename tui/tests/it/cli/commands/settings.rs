//! User settings, and the accessible console with its numbered menus.

use std::{fs, io::Write as _, process::Stdio};

use crate::support::world::{World, code, ended, servers, until_true};

#[test]
fn invalid_settings_are_refused_with_their_location() {
    let world = World::new(&servers("web", 1));
    let path = world.dir().join("mine.toml");
    let named = path.display().to_string();
    fs::write(&path, "[keys.panes]\nproblems = \"p\"\nplam = \"z\"\n").unwrap();
    let shown = world.expect(65, &["config", "show", "--config", &named]);
    assert!(
        shown.err.contains("mine.toml:3:1: unknown action `plam` in scope `panes`"),
        "{shown:?}"
    );
    fs::write(&path, "[keys.panes]\nproblems = \"p\"\n").unwrap();
    let clash = world.expect(65, &["config", "show", "--config", &named]);
    assert!(
        clash.err.contains("mine.toml:2:1: p is already bound to `plan` in scope `panes`"),
        "{clash:?}"
    );
    assert!(clash.err.contains("next: "), "{clash:?}");
    fs::write(&path, b"[keys.panes]\n# caf\xe9\n").unwrap();
    let latin = world.expect(65, &["config", "show", "--config", &named]);
    assert!(latin.err.contains("mine.toml:2:6: this is not UTF-8"), "{latin:?}");
    let gone = world.expect(65, &["config", "show", "--config", "nowhere.toml"]);
    assert!(gone.err.contains("config path"), "{gone:?}");
}

/// Without a settings file, the built-in defaults are shown.
#[test]
fn settings_are_shown_with_their_source() {
    let world = World::new(&servers("web", 1));
    let usual = world.expect(0, &["config", "path"]).out;
    assert!(usual.trim().ends_with("levelhead/config.toml"), "{usual}");
    let plain = world.expect(0, &["config", "show"]).out;
    assert!(plain.contains("[keys.panes]") && !plain.contains("config.toml"), "{plain}");
    let path = world.dir().join("mine.toml");
    fs::write(&path, "[keys.panes]\nproblems = [\"z\", \"Ctrl-P\"]\n").unwrap();
    let shown = world.expect(0, &["config", "show", "--config", &path.display().to_string()]).out;
    let line = shown.lines().find(|line| line.starts_with("problems")).unwrap();
    assert!(line.contains("[\"z\", \"Ctrl-P\"]") && line.ends_with("mine.toml:2"), "{line}");
    // The output is itself a valid settings file.
    fs::write(&path, &shown).unwrap();
    world.expect(0, &["config", "show", "--config", &path.display().to_string()]);
}

/// Each change is chosen by number, planned, shown and confirmed.
#[test]
fn accessible_console_uses_numbered_menus() {
    let world = World::new(&servers("web", 2));
    let file = |name: &str| fs::File::create(world.dir().join(name)).unwrap();
    let mut console = world.command(&["console", "--accessible", "FILE"]);
    console.stdin(Stdio::piped()).stdout(file("lines.out")).stderr(file("asked.err"));
    let mut console = console.spawn().unwrap();
    let mut keys = console.stdin.take().unwrap();
    let asked = || fs::read_to_string(world.dir().join("asked.err")).unwrap();
    until_true("it is up", || world.status()["state"] == "converged");
    let mut say = |text: &str, until: &str| {
        keys.write_all(text.as_bytes()).unwrap();
        until_true(until, || asked().contains(until));
    };
    say("\n", "Choose an action.");
    say("1\n", "2 of 2 nodes ready");
    say("\n3\n1\n0\n", "Type web to apply");
    say("no\n", "nothing was changed");
    say("\n3\n1\n3\n", "Apply this plan?");
    say("1\n", "the change was accepted");
    until_true("it is done", || world.status()["ready"] == 3);
    say("\n6\nweb-2\n", "web-2: Running: ");
    say("\n3\n9\n", "9 is not one of the choices");
    say("\n7\n", "quit");
    assert_eq!(code(ended(&mut console)), 0);
    assert!(!asked().contains('\x1b'), "{}", asked());
}
