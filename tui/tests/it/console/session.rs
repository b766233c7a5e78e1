//! Console features that need a terminal or a connection: suspending, the clipboard, the mouse,
//! unresponsive drivers, and writing files.
//!
//! These tests are skipped without tmux.

use std::fs;

use super::tmux::Terminal;
use crate::{
    console::fake_driver::{FakeDriver, snapshot},
    support::world::{World, servers, until, until_true},
};

fn driven() -> World {
    driven_by(&servers("web", 2))
}

fn driven_by(text: &str) -> World {
    let mut world = World::new(text);
    world.drive();
    world.until_state("converged");
    world
}

/// Starts a console attached to the fake driver.
fn attach(terminal: &Terminal, fake: &FakeDriver) {
    let program = env!("CARGO_BIN_EXE_levelhead");
    let socket = fake.socket.display();
    terminal.enter(&format!("{program} console --ascii --attach {socket}; echo ended=$?"));
}

/// Ctrl-Z restores the terminal, and `fg` resumes the console.
#[test]
fn console_is_suspended_and_resumed() {
    let world = driven();
    let Some(terminal) = Terminal::open(&world, 100, 30) else { return };
    let (program, state) = (env!("CARGO_BIN_EXE_levelhead"), world.state().display());
    let file = world.file().display().to_string();
    terminal.enter(&format!("{program} --state-dir {state} console {file} --ascii"));
    terminal.shows(&["CONVERGED", "2 of 2 nodes ready"]);
    terminal.press(&["+", "C-z"]);
    terminal.shows(&["Stopped", "prompt>"]);
    terminal.is_clean();
    terminal.enter("clear; fg");
    terminal.shows(&["CONVERGED", "web-1", "web 2 -> 3"]);
    terminal.press(&["U", "q"]);
    until_true("the console has left", || terminal.screen().trim_end().ends_with("prompt>"));
    terminal.is_clean();
}

/// Copying uses OSC 52.
#[test]
fn copy_reaches_the_clipboard() {
    let world = driven();
    let Some(terminal) = Terminal::open(&world, 100, 30) else { return };
    terminal.tmux(&["set-option", "-s", "set-clipboard", "on"]);
    terminal.console(&world, "--ascii");
    terminal.shows(&["CONVERGED", "2 of 2 nodes ready"]);
    terminal.press(&["G", "c"]);
    terminal.shows(&["sent to clipboard: web-1"]);
    until_true("the clipboard has it", || {
        String::from_utf8_lossy(&terminal.output(&["show-buffer"]).stdout) == "web-1"
    });
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
}

/// The last snapshot stays on screen.
#[test]
fn silent_driver_is_shown_as_lagging() {
    let world = World::new(&servers("web", 1));
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    let fake = FakeDriver::sending(world.dir(), snapshot(|_| {}));
    attach(&terminal, &fake);
    terminal.shows(&["CONVERGING", "gpu-workers-9", "[RO]"]);
    terminal.shows(&["LAGGING", "gpu-workers-9"]);
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
}

/// An incompatible driver is distinguished from a missing one.
#[test]
fn driver_with_another_schema_is_shown_as_incompatible() {
    let world = World::new(&servers("web", 1));
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    let fake = FakeDriver::sending(world.dir(), snapshot(|view| view.schema += 1));
    attach(&terminal, &fake);
    terminal.shows(&["INCOMPATIBLE", "the driver sends schema", "(R now)"]);
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
}

/// Reconnection uses backoff, and `R` retries immediately.
#[test]
fn lost_driver_is_retried_with_backoff_or_on_request() {
    let mut world = driven();
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    let socket = world.state().join("control.sock");
    terminal.console(&world, &format!("--ascii --attach {}", socket.display()));
    terminal.shows(&["CONVERGED", "2 of 2 nodes ready"]);
    world.end_driver(rustix::process::Signal::KILL);
    terminal.shows(&["DISCONNECTED", "(R now)"]);
    // By now the next retry is seconds away.
    let tries = |screen: &str| {
        let nth = screen.split("retry ").nth(1)?.split(' ').next()?;
        nth.parse::<u32>().ok()
    };
    until("a few tries are over", || tries(&terminal.screen()).filter(|nth| *nth >= 4));
    terminal.press(&["R"]);
    until("the retry count is reset", || tries(&terminal.screen()).filter(|nth| *nth < 4));
    world.drive();
    terminal.press(&["R"]);
    terminal.shows(&["CONVERGED", "2 of 2 nodes ready"]);
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
}

/// The file's comments are preserved.
#[test]
fn live_counts_are_saved_to_the_file() {
    let text = servers("web", 2).replace("count = 2", "count = 2 # as many as the load asks for");
    let world = driven_by(&text);
    let text = fs::read_to_string(world.file()).unwrap();
    world.expect(0, &["scale", "web=3", "--yes", "--detach", "--file", "FILE"]);
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["web: count differs from the file, which has 2"]);
    terminal.press(&["W"]);
    terminal.confirm(&["Save the live counts to the cluster file?", "count = 2 -> 3"]);
    terminal.shows(&["saved the live counts to"]);
    let written = fs::read_to_string(world.file()).unwrap();
    assert_eq!(written, text.replace("count = 2 #", "count = 3 #"));
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
}

/// Exports go to new files that only the user can read.
#[test]
fn screen_is_exported_to_files() {
    use std::os::unix::fs::PermissionsExt as _;
    let world = driven();
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["CONVERGED", "2 of 2 nodes ready"]);
    let files = |ending: &str| {
        let all = fs::read_dir(world.dir()).unwrap().map(|file| file.unwrap().path());
        let named = |path: &std::path::PathBuf| {
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            name.starts_with("levelhead-it-pass") && name.ends_with(ending)
        };
        all.filter(named).collect::<Vec<_>>()
    };
    terminal.press(&["e"]);
    terminal.shows(&["wrote levelhead-it-pass"]);
    terminal.press(&["e"]);
    until_true("both are there, twice", || files(".json").len() == 2 && files(".txt").len() == 2);
    for path in files(".json").into_iter().chain(files(".txt")) {
        until_true("it names web-1", || fs::read_to_string(&path).unwrap().contains("web-1"));
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    }
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
}

/// The mouse is released on request, and on exit.
#[test]
fn click_selects_unless_the_mouse_is_disabled() {
    let world = driven();
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    let takes = || {
        let flag = terminal.output(&["display-message", "-p", "#{mouse_any_flag}"]).stdout;
        String::from_utf8_lossy(&flag).trim() == "1"
    };
    terminal.console(&world, "--ascii");
    terminal.shows(&["CONVERGED", "2 of 2 nodes ready"]);
    assert!(takes());
    terminal.press(&["m"]);
    until_true("the mouse is left to the terminal", || !takes());
    terminal.press(&["m"]);
    until_true("the mouse is taken again", takes);
    let row = terminal.screen().lines().position(|line| line.contains("web-1")).unwrap();
    // The escape sequence for a left-button press.
    terminal.type_in(&format!("\u{1b}[<0;60;{}M", row + 1));
    terminal.shows(&[">  web-1"]);
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
    assert!(!takes());
}
