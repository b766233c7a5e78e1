//! A terminal on a private tmux server.

use std::{
    num::NonZero,
    path::Path,
    process::Command,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use vt100::Screen;

const TIMEOUT: Duration = Duration::from_mins(1);

/// A program on a terminal. Dropping this closes the terminal.
pub(super) struct Terminal<'a> {
    dir: &'a Path,
    columns: NonZero<u16>,
    rows: NonZero<u16>,
}

impl<'a> Terminal<'a> {
    /// Runs `words` in `dir`, which also holds the socket of the tmux server.
    pub(super) fn open(
        dir: &'a Path,
        columns: NonZero<u16>,
        rows: NonZero<u16>,
        words: &[String],
    ) -> Result<Self> {
        let terminal = Self { dir, columns, rows };
        let (x, y) = (columns.to_string(), rows.to_string());
        let mut args = vec!["new-session", "-d", "-x", &x, "-y", &y];
        args.extend(words.iter().map(String::as_str));
        terminal.tmux(&args)?;
        Ok(terminal)
    }

    /// Types a line and presses Enter.
    pub(super) fn enter(&self, line: &str) -> Result<()> {
        self.tmux(&["send-keys", "-l", line])?;
        self.tmux(&["send-keys", "Enter"]).map(drop)
    }

    /// Presses one key, by its name in tmux.
    pub(super) fn press(&self, key: &str) -> Result<()> {
        self.tmux(&["send-keys", key]).map(drop)
    }

    /// Captures the screen twenty times a second, until `is_done` accepts it.
    pub(super) fn until(&self, what: &str, mut is_done: impl FnMut(&Screen) -> bool) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let captured = self.tmux(&["capture-pane", "-p", "-e", "-N"])?;
            let mut parser = vt100::Parser::new(self.rows, self.columns, 0);
            parser.process(captured.trim_end_matches('\n').replace('\n', "\r\n").as_bytes());
            if is_done(parser.screen()) {
                return Ok(());
            }
            let text = parser.screen().contents();
            ensure!(Instant::now() < deadline, "the console did not show {what}:\n{text}");
            sleep(Duration::from_millis(50));
        }
    }

    fn tmux(&self, args: &[&str]) -> Result<String> {
        let mut tmux = Command::new("tmux");
        tmux.args(["-u", "-f", "/dev/null", "-S"]).arg(self.dir.join("tmux")).args(args);
        let output = tmux.current_dir(self.dir).output().context("could not start tmux")?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "`tmux {}` failed: {}", args.join(" "), error.trim());
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

impl Drop for Terminal<'_> {
    fn drop(&mut self) {
        // The server is already gone if the program has exited.
        drop(self.tmux(&["kill-server"]));
    }
}
