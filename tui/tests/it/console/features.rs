//! The optional features in `status`, `explain`, the API and the console.

use std::process::Command;

use super::tmux::Terminal;
use crate::support::world::{World, servers, until_true};

const FEATURES: &str = "[restart_budget]\nattempts = 4\nwindow = '10m'\n\
    [retention]\nevents.max_age = '90d'\n\
    [maintenance]\ntimezone = 'UTC'\n[[maintenance.window]]\nat = '00:00'\nlength = '7d'\n";

#[test]
fn a_run_without_them_shows_none() {
    let world = World::new(&servers("web", 1));
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    terminal.console(&world, "");
    terminal.shows(&["1 of 1 nodes ready"]);
    terminal.press(&[":"]);
    terminal.enter("info");
    assert!(!terminal.shows(&["none is in use"]).contains(" :info  "));
    let text = world.expect(0, &["status"]).out + &world.expect(0, &["explain", "web"]).out;
    for word in ["supply", "maintenance", "budget", "retention", "bundle", "trace", "image"] {
        assert!(!text.contains(word), "{word} is in {text}");
    }
}

#[test]
fn each_is_shown_everywhere() {
    let mut world = World::new(&(servers("web", 1) + FEATURES));
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["support", "create", "report.tgz"]);
    let bundle = world.dir().canonicalize().unwrap().join("report.tgz").display().to_string();
    let assert_shown = |world: &World| {
        for words in [&["status"][..], &["explain", "web-0"]] {
            let text = world.expect(0, words).out;
            for part in ["open until", "0 of 4 restarts", "events.max_age 90d", &bundle] {
                assert!(text.contains(part), "{part} is not in {text}");
            }
        }
    };
    assert_shown(&world);
    world.drive();
    let status = world.until_state("converged");
    assert_shown(&world);
    let mut curl = Command::new("curl");
    curl.arg("--unix-socket").arg(world.state().join("control.sock")).arg("http://x/v1/support");
    let served: serde_json::Value = serde_json::from_slice(&curl.output().unwrap().stdout).unwrap();
    assert_eq!(served["bundles"][0]["path"], bundle);
    assert_eq!(served["bundles"], status["support_bundles"]);

    let Some(terminal) = Terminal::open(&world, 160, 36) else { return };
    terminal.console(&world, "");
    terminal.shows(&["maintenance open", "restarts 0/4", "1 bundle", "retention set"]);
    for (command, parts) in [
        ("info", ["0 of 4 restarts used", "events.max_age 90d"]),
        ("maintenance", ["time zone: UTC", "no change is deferred"]),
        ("support", ["report.tgz", "journal/events.jsonl"]),
        ("metrics", ["# HELP", "levelhead_"]),
        ("image", ["Images", "the run has no images"]),
        ("supply", ["Supply chain", "checked no image"]),
    ] {
        terminal.press(&[":"]);
        terminal.enter(command);
        terminal.shows(&parts);
        terminal.press(&["Escape"]);
        until_true("the report is closed", || !terminal.screen().contains(parts[1]));
    }
    std::fs::remove_file(&bundle).unwrap();
    until_true("the bundle is not shown", || !terminal.screen().contains("1 bundle"));
}
