//! `dev --console`, and the console alone beside a Procfile, under tmux.

use super::{projects::with_procfile, support::Laptop};
use crate::{
    console::tmux::Terminal,
    support::world::{World, until_true},
};

const PROCFILE: &str = "worker: sh work.sh\n";

fn project() -> Laptop {
    let laptop = with_procfile(PROCFILE);
    laptop.write("work.sh", "echo first version; exec sleep 600");
    laptop
}

/// Runs `levelhead WORDS` in a new terminal, and writes its process ID to `../pid`.
fn open(laptop: &Laptop, words: &str) -> Option<Terminal> {
    let terminal = Terminal::open(&World::new(""), 100, 30)?;
    terminal.enter(&laptop.login());
    terminal.enter(&format!("sh -c 'echo $$ >../pid; exec levelhead {words}'; echo ended=$?"));
    Some(terminal)
}

fn until_ready(laptop: &Laptop, terminal: &Terminal) {
    terminal.shows(&["NODE", "worker-0", "Running"]);
    assert_eq!(laptop.ready(), "worker-0");
}

#[test]
fn saves_load_an_error_shows_and_quitting_stops_the_nodes() {
    let laptop = project();
    let Some(terminal) = open(&laptop, "dev --console") else { return };
    until_ready(&laptop, &terminal);

    laptop.write("work.sh", "touch ../second; exec sleep 600");
    terminal.shows(&["work.sh changed; reloading worker"]);
    until_true("the new code runs", || laptop.path("../second").exists());

    laptop.write("Procfile", "no colon\n");
    let screen = terminal.shows(&["Save not loaded", "Procfile:1", "the next one tries again"]);
    assert!(screen.lines().next().unwrap().contains("main"), "the screen has scrolled:\n{screen}");

    laptop.write("Procfile", &format!("{PROCFILE}other: sleep 600\n"));
    assert!(!terminal.shows(&["other-0"]).contains("Save not loaded"));

    terminal.press(&["q"]);
    terminal.shows(&["stopped; the data is kept", "ended=0"]);
    terminal.is_clean();
    laptop.until_nothing_runs();
}

#[test]
fn a_signal_or_a_down_restores_the_terminal_and_leaves_nothing() {
    for (script, lines) in [
        ("kill -INT $(cat ../pid)", ["stopped; the data is kept", "ended=130"]),
        ("kill -TERM $(cat ../pid)", ["stopped; the data is kept", "ended=143"]),
        ("levelhead down --yes", ["taken down by another command", "ended=0"]),
    ] {
        let laptop = project();
        let Some(terminal) = open(&laptop, "dev --console") else { return };
        until_ready(&laptop, &terminal);

        laptop.expect(0, script);
        assert!(!terminal.shows(&lines).contains("killing"));
        terminal.is_clean();
        laptop.until_nothing_runs();
    }
}

#[test]
fn closing_the_terminal_stops_the_nodes() {
    let laptop = project();
    let Some(terminal) = open(&laptop, "dev --console") else { return };
    until_ready(&laptop, &terminal);

    drop(terminal);
    laptop.until_nothing_runs();
}

#[test]
fn a_console_that_cannot_open_starts_nothing() {
    let laptop = project();
    for (flags, why) in [("", "needs a terminal"), ("--json", "JSON"), ("--exec true", "--exec")] {
        let text = laptop.expect(64, &format!("levelhead dev --console {flags}"));
        assert!(text.contains(why), "{text}");
    }
    assert!(!laptop.path("../levelhead").exists());
}

#[test]
fn the_console_alone_starts_no_procfile_and_names_dev() {
    let laptop = project();
    let Some(terminal) = open(&laptop, "console") else { return };
    terminal.shows(&["worker-0", "levelhead dev --console"]);

    let status: serde_json::Value = laptop.expect(0, "levelhead status --json").parse().unwrap();
    assert_eq!((status["want"].as_u64(), status["driver"].is_null()), (Some(0), true));
}

#[test]
fn the_console_alone_reports_a_saved_procfile() {
    let laptop = project();
    laptop.expect(0, "levelhead up -d --yes");
    let Some(terminal) = open(&laptop, "console") else { return };
    until_ready(&laptop, &terminal);

    laptop.write("Procfile", "worker: sleep 700\n");
    terminal.shows(&["Procfile has changed", "`levelhead up Procfile` applies it"]);
}
