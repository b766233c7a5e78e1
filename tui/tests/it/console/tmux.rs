//! Starts, uses, resizes and quits the console under tmux.
//!
//! Each test is reported as skipped if tmux is not installed.

use std::{
    cell::Cell,
    process::{Command, Output},
    thread,
    time::{Duration, Instant},
};

use rustix::process::Signal;

use crate::support::world::{POLL_INTERVAL, TIMEOUT, World, node, servers, until_true};

/// Longer than the time for which a new plan ignores a confirmation.
const READ_DELAY: Duration = Duration::from_millis(300);

/// A terminal on a private tmux server.
pub(crate) struct Terminal {
    socket: String,
    typed: Cell<Instant>,
}

/// The delay between keys. Faster keys count as a paste, which cannot confirm a prompt.
const KEY_INTERVAL: Duration = Duration::from_millis(150);

impl Terminal {
    /// Opens a shell of `width` by `height` in the world's directory. Returns `None` without tmux.
    pub(crate) fn open(world: &World, width: u16, height: u16) -> Option<Self> {
        let socket = format!("levelhead-{}", world.uuid());
        let terminal = Self { socket, typed: Cell::new(Instant::now()) };
        if Command::new("tmux").arg("-V").output().is_err() {
            crate::skip::missing("tmux");
            return None;
        }
        let (width, height) = (width.to_string(), height.to_string());
        let dir = world.dir().display().to_string();
        let shell = "env -u NO_COLOR PS1='prompt> ' TERM=screen LC_ALL=C.UTF-8 sh -i";
        terminal.tmux(&["new-session", "-d", "-x", &width, "-y", &height, "-c", &dir, shell]);
        until_true("the shell prompts", || terminal.screen().contains("prompt>"));
        Some(terminal)
    }

    pub(crate) fn output(&self, words: &[&str]) -> Output {
        let mut tmux = Command::new("tmux");
        tmux.args(["-L", &self.socket, "-f", "/dev/null"]).args(words).output().unwrap()
    }

    pub(crate) fn tmux(&self, words: &[&str]) {
        let output = self.output(words);
        assert!(output.status.success(), "tmux {words:?}: {output:?}");
    }

    /// The text on the screen.
    pub(crate) fn screen(&self) -> String {
        String::from_utf8_lossy(&self.output(&["capture-pane", "-p"]).stdout).into_owned()
    }

    /// Presses keys one at a time, at human speed.
    pub(crate) fn press(&self, keys: &[&str]) {
        for key in keys {
            until_true("the key interval has passed", || {
                self.typed.get().elapsed() >= KEY_INTERVAL
            });
            self.tmux(&["send-keys", key]);
            self.typed.set(Instant::now());
        }
    }

    /// Sends `text` literally, all at once.
    pub(crate) fn type_in(&self, text: &str) {
        self.tmux(&["send-keys", "-l", text]);
        self.typed.set(Instant::now());
    }

    /// Types a line.
    pub(crate) fn enter(&self, line: &str) {
        self.tmux(&["send-keys", "-l", line]);
        self.press(&["Enter"]);
    }

    /// Waits until the screen asks a question with `texts`, and confirms it.
    ///
    /// Enter is pressed only once, because another would act on the selected row.
    pub(crate) fn confirm(&self, texts: &[&str]) {
        self.shows(texts);
        self.shows(&["Esc cancels"]);
        thread::sleep(READ_DELAY);
        self.press(&["Enter"]);

        // The header may show the result before the driver's response closes the popup, which takes
        // all keys until then.
        until_true("the driver has responded", || {
            let screen = self.screen();
            !screen.contains("Esc cancels") && !screen.contains("sent to the driver")
        });
    }

    /// Sends `text` as a terminal sends a paste.
    pub(crate) fn paste(&self, text: &str) {
        self.tmux(&["set-buffer", "--", text]);
        self.tmux(&["paste-buffer", "-p"]);
        self.typed.set(Instant::now());
    }

    pub(crate) fn resize(&self, width: u16, height: u16) {
        self.tmux(&["resize-window", "-x", &width.to_string(), "-y", &height.to_string()]);
    }

    /// Waits until all `texts` are on the screen. Panics with the screen's content on timeout.
    pub(crate) fn shows(&self, texts: &[&str]) -> String {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let screen = self.screen();
            if texts.iter().all(|text| screen.contains(text)) {
                return screen;
            }
            assert!(Instant::now() < deadline, "timed out waiting for {texts:?} on\n{screen}");
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Starts the console for `world`. The shell prints its exit code afterwards.
    pub(crate) fn console(&self, world: &World, options: &str) {
        let (program, state) = (env!("CARGO_BIN_EXE_levelhead"), world.state().display());
        let file = world.file().display().to_string();
        self.enter(&format!(
            "{program} --state-dir {state} console {file} {options}; echo ended=$?"
        ));
    }

    /// Quits the console, and checks that the terminal was restored.
    pub(crate) fn leave(&self) {
        self.press(&["q"]);
        self.shows(&["Enter quits"]);
        self.press(&["Enter"]);
        self.shows(&["ended=0"]);
        self.is_clean();
    }

    pub(crate) fn is_clean(&self) {
        self.enter("clear; stty -a");
        let screen = self.shows(&["icanon", "echo", "isig"]);
        assert!(!screen.contains("-icanon") && !screen.contains("-isig"), "{screen}");
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // The server may already have exited.
        drop(self.output(&["kill-server"]));
    }
}

/// The change is previewed and confirmed, and the node advances one stage per pass. Quitting
/// restores the terminal, and the next driver continues the run.
#[test]
fn count_raised_in_the_console_persists() {
    let mut world = World::new(&servers("web", 2));
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["CONVERGED", "2 of 2 nodes ready", "web-0", "web-1"]);
    terminal.press(&["+"]);
    terminal.confirm(&["web 2 -> 3: starts web-2", "Enter applies"]);
    terminal.shows(&["3 of 3 nodes ready", "web-2"]);

    // However fast the start was, each of its passes can be looked at.
    let mut seen = String::new();
    while !seen.contains(" new ") {
        terminal.press(&["["]);
        let screen = terminal.shows(&["PAUSED"]);
        assert!(!screen.contains("no earlier history"), "{seen}");
        seen.extend(
            screen.lines().find(|line| line.contains("web-2")).map(|row| format!("{row} ")),
        );
    }
    terminal.press(&["Escape"]);
    terminal.shows(&["CONVERGED"]);

    terminal.resize(40, 10);
    terminal.press(&["+"]);
    terminal.confirm(&["web 3 -> 4: starts web-3", "Enter applies"]);
    terminal.shows(&["4/4 ready"]);
    terminal.press(&["-"]);
    terminal.confirm(&["web 4 -> 3: stops web-3", "Enter applies"]);
    terminal.resize(120, 36);
    terminal.shows(&["CONVERGED", "3 of 3 nodes ready"]);
    terminal.leave();
    assert_eq!(node(&world.status(), "web-2")["ready"], true);
    let before = world.pids();
    world.drive();
    let view = world.until_state("converged");
    assert_eq!(view["want"], 3);
    assert_eq!(world.pids(), before);
    assert_eq!(world.end_driver(Signal::TERM), 143);
}

#[test]
fn console_survives_every_size() {
    let world = World::new(&servers("web", 1));
    let Some(terminal) = Terminal::open(&world, 100, 30) else { return };
    terminal.console(&world, "");
    terminal.shows(&["CONVERGED", "1 of 1 nodes ready"]);
    for (width, height) in
        [(1, 1), (2, 40), (40, 2), (39, 9), (40, 10), (59, 15), (200, 60), (80, 24)]
    {
        terminal.resize(width, height);
    }
    terminal.shows(&["CONVERGED", "web-0"]);
    terminal.leave();
}

/// The terminal is restored, and the exit code is the documented one.
#[test]
fn terminated_console_cleans_up() {
    let world = World::new(&servers("web", 1));
    let Some(terminal) = Terminal::open(&world, 100, 30) else { return };
    terminal.console(&world, "");
    terminal.shows(&["CONVERGED", "1 of 1 nodes ready"]);
    let pid = world.status()["driver"]["pid"].as_i64().and_then(|pid| i32::try_from(pid).ok());
    let pid = rustix::process::Pid::from_raw(pid.unwrap()).unwrap();
    rustix::process::kill_process(pid, Signal::TERM).unwrap();
    terminal.shows(&["ended=143"]);
    terminal.is_clean();
    assert_eq!(world.status()["ready"], 1);
}

#[test]
fn read_only_console_edits_nothing() {
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes"]);
    let Some(terminal) = Terminal::open(&world, 100, 30) else { return };
    terminal.console(&world, "--read-only");
    terminal.shows(&["UNSUPERVISED", "1 of 1 nodes ready", "[RO]"]);
    terminal.press(&["+", "p"]);
    terminal.shows(&["is read-only"]);
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
    assert_eq!(world.status()["generation"], 1);
}
