//! Disruptions in a real terminal: hang-ups, large pastes, rapid resizes and a driver crash.
//!
//! These tests are skipped without tmux.

use rustix::process::{Pid, Signal, kill_process};

use super::tmux::Terminal;
use crate::support::world::{World, servers, until_true};

fn pid_of(world: &World) -> Pid {
    let pid = world.status()["driver"]["pid"].as_i64().and_then(|pid| i32::try_from(pid).ok());
    Pid::from_raw(pid.unwrap()).unwrap()
}

/// The embedded driver stops at a safe point, and the node keeps running.
#[test]
fn hang_up_exits_the_console_and_keeps_nodes() {
    let world = World::new(&servers("web", 1));
    let Some(terminal) = Terminal::open(&world, 100, 30) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["CONVERGED", "1 of 1 nodes ready"]);
    let nodes = world.pids();
    let pid = pid_of(&world);
    drop(terminal);
    // Nothing may respond during shutdown, so read the status afterwards.
    until_true("the process is gone", || rustix::process::test_kill_process(pid).is_err());
    assert!(world.status()["driver"].is_null());
    assert_eq!(world.pids(), nodes);
    let again = Terminal::open(&world, 100, 30).unwrap();
    again.console(&world, "--ascii");
    again.shows(&["CONVERGED", "1 of 1 nodes ready"]);
    kill_process(pid_of(&world), Signal::HUP).unwrap();
    again.shows(&["ended=143"]);
    again.is_clean();
}

/// Every byte of a 3 KB paste is consumed, none triggers an action, and the next key works.
#[test]
fn large_paste_does_not_stall_the_console() {
    let world = World::new(&servers("web", 1));
    let Some(terminal) = Terminal::open(&world, 100, 30) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["CONVERGED", "1 of 1 nodes ready"]);
    let paste = format!("/{}", "jk".repeat(1_536));
    terminal.type_in(&paste);
    terminal.shows(&["/jkjk"]);
    terminal.press(&["Escape"]);
    terminal.shows(&["web-0", "CONVERGED"]);
    // Outside a field, the same paste only moves the selection. The key after it still works.
    terminal.type_in(&paste[1..]);
    terminal.press(&["?"]);
    terminal.shows(&["scale; then Enter applies it"]);
    terminal.press(&["Escape"]);
    // A key sent right after it would be read as Alt plus that key.
    terminal.shows(&["web-0", "CONVERGED"]);
    // A paste cannot confirm a plan either, whether or not the terminal marks it.
    terminal.press(&["+"]);
    terminal.shows(&["web 1 -> 2: starts web-1"]);
    terminal.type_in("jk\r");
    terminal.shows(&["press Enter again"]);
    terminal.paste("\n+\nq");
    terminal.shows(&["ignored the pasted text", "web 1 -> 2: starts web-1"]);
    terminal.press(&["U", "/"]);
    terminal.paste("web-0\n");
    terminal.shows(&["/web-0_"]);
    terminal.press(&["Enter"]);
    terminal.leave();
    assert_eq!(world.status()["generation"], 1);
}

#[test]
fn rapid_resizes_end_at_the_last_size() {
    let world = World::new(&servers("web", 1));
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["PID", "CONVERGED"]);
    for n in 0..60_u16 {
        terminal.resize(1 + n * 7 % 130, 1 + n * 5 % 40);
    }
    terminal.resize(36, 9);
    terminal.shows(&["36x9 is too small"]);
    terminal.resize(80, 24);
    terminal.shows(&["[1:Nodes]", "web-0"]);
    terminal.leave();
}

/// The console says that the run is unsupervised, keeps the edited count, and follows the next driver.
#[test]
fn driver_crash_keeps_the_screen_and_the_draft() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    let Some(terminal) = Terminal::open(&world, 100, 30) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["CONVERGED", "1 of 1 nodes ready"]);
    terminal.press(&["+"]);
    terminal.shows(&["web 1 -> 2: starts web-1"]);
    world.end_driver(Signal::KILL);
    terminal.shows(&["UNSUPERVISED", "run levelhead driver -d", "web-0", "web 1 -> 2"]);
    world.drive();
    terminal.shows(&["CONVERGED", "web 1 -> 2"]);
    // Another client changes the same count, so the plan is not offered any more.
    world.expect(0, &["scale", "web=3", "--yes", "--detach", "--file", "FILE"]);
    terminal.shows(&["web 3 -> 2"]);
    terminal.press(&["U", "q"]);
    terminal.shows(&["ended=0"]);
    terminal.is_clean();
}

/// Replay needs no driver, and the recording is private to its user.
#[test]
fn recording_can_be_replayed() {
    use std::os::unix::fs::PermissionsExt as _;
    let world = World::new(&servers("web", 1));
    let Some(terminal) = Terminal::open(&world, 100, 30) else { return };
    let record = world.dir().join("record");
    terminal.console(&world, &format!("--ascii --record {}", record.display()));
    terminal.shows(&["CONVERGED", "1 of 1 nodes ready"]);
    terminal.press(&["+"]);
    terminal.shows(&["web 1 -> 2"]);
    terminal.leave();
    let mode = std::fs::metadata(&record).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    terminal.enter("clear");
    // An existing recording is never overwritten.
    terminal.console(&world, &format!("--record {}", record.display()));
    terminal.shows(&["record already exists", "ended=65"]);
    terminal.enter("clear");
    terminal.console(&world, &format!("--ascii --replay {}", record.display()));
    // The run had not converged before the driver's first inspection.
    let first = terminal.shows(&["REPLAY"]);
    assert!(!first.contains("CONVERGED"), "{first}");
    terminal.press(&["G"]);
    terminal.shows(&["Not applied: web=2", "Quit?"]);
    terminal.press(&["g"]);
    terminal.shows(&["waiting for the first snapshot"]);
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
    terminal.is_clean();
}
