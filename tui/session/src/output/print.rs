//! Writes to stdout and stderr, escaping anything that could control a terminal.

use std::{
    io::{self, Write as _},
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
};

use executor_util::mutex::locked;
use reconciler_core::redact::excerpt;
use serde::Serialize;
use tui_kit::style::ansi::Styled;
use tui_text::quotes::Quotes;

use super::{
    divert::{self, Diverted},
    escape,
    exit::{Exit, Failure},
};

/// The state of stdout: `WORKS`, `READER_GONE` or `LOST`.
static STDOUT: AtomicU8 = AtomicU8::new(WORKS);
/// Set when a program reads stderr, to suppress notes.
static QUIET: AtomicBool = AtomicBool::new(false);
const WORKS: u8 = 0;
const READER_GONE: u8 = 1;
const LOST: u8 = 2;

/// Prints one line on stdout. A closed pipe is recorded, and does not end the program.
pub fn line(text: impl AsRef<str>) {
    let text = crate::remote_command::shown(text.as_ref());
    keep_progress();
    record_write(writeln!(io::stdout().lock(), "{}", escape::lines(&text)));
}

/// Prints on stdout without escaping.
pub fn raw(bytes: &[u8]) {
    let mut stdout = io::stdout().lock();
    record_write(stdout.write_all(bytes).and_then(|()| stdout.flush()));
}

/// Records the result of a write to stdout.
pub fn record_write(result: io::Result<()>) {
    if let Err(error) = result {
        let gone = error.kind() == io::ErrorKind::BrokenPipe;
        STDOUT.fetch_max(if gone { READER_GONE } else { LOST }, Ordering::Relaxed);
    }
}

/// True once a write to stdout has failed, so that a command that only prints can exit.
pub fn is_stdout_closed() -> bool {
    STDOUT.load(Ordering::Relaxed) != WORKS
}

/// True if output was lost for a reason other than a closed pipe, such as a full disk.
pub fn was_lost() -> bool {
    STDOUT.load(Ordering::Relaxed) == LOST
}

/// Prints one line on stderr, unless notes are suppressed.
pub fn note(text: impl AsRef<str>) {
    if !QUIET.load(Ordering::Relaxed) {
        write_stderr(&locked(&QUOTES).unfold(&escape::line(text.as_ref())));
    }
}

/// Prints a line that the program `source` has written, unless notes are suppressed.
pub fn output(source: &str, text: &str) {
    if !is_quiet() {
        let plain = Styled::parse(text);
        write_stderr(&format!("  {source} | {}", escape::lines(&escape::short(plain.text()))));
    }
}

/// Prints a line of a child process that would otherwise write to stderr itself.
pub(super) fn relay(text: &str) {
    write_stderr(&escape::lines(&escape::short(Styled::parse(text).text())));
}

static QUOTES: Mutex<Quotes> = Mutex::new(Quotes::new());

/// Prints a message on stdout, with any output that it quotes on further lines.
pub fn message(text: impl AsRef<str>) {
    let text = locked(&QUOTES).unfold(text.as_ref());
    line(text);
}

/// Shows quoted output in full again, for a new screen.
pub fn forget_quotes() {
    *locked(&QUOTES) = Quotes::new();
}

/// Suppresses notes, so that stderr carries only the final error.
pub fn set_quiet() {
    QUIET.store(true, Ordering::Relaxed);
}

/// Suppresses notes until the result is dropped.
pub fn mute() -> impl Drop {
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            QUIET.store(self.0, Ordering::Relaxed);
        }
    }
    Restore(QUIET.swap(true, Ordering::Relaxed))
}

/// True if notes are suppressed.
pub fn is_quiet() -> bool {
    QUIET.load(Ordering::Relaxed)
}

/// Prints each line of `text` as a note.
pub fn notes(text: &str) {
    for line in text.lines() {
        note(line);
    }
}

/// The number of lines at the end of stderr that [`progress`] has drawn.
static DRAWN: Mutex<usize> = Mutex::new(0);

/// The text takes the place of any progress, which is drawn below it the next time.
fn write_stderr(text: &str) {
    if divert::is_active() {
        return divert::send(Diverted::Text(text.to_owned()));
    }

    let mut drawn = locked(&DRAWN);
    let erase = erasing(std::mem::take(&mut drawn));

    // Over SSH, a line of stdout could arrive between two writes.
    let line = format!("{erase}{}\n", crate::remote_command::shown(text));
    drop(io::stderr().lock().write_all(line.as_bytes()));
}

fn erasing(lines: usize) -> String {
    if lines == 0 { String::new() } else { format!("\x1b[{lines}A\r\x1b[J") }
}

/// Replaces the last progress on a terminal. No line may be long enough to wrap.
pub(super) fn progress(lines: &[String]) {
    let mut drawn = locked(&DRAWN);
    let mut text = erasing(std::mem::replace(&mut drawn, lines.len()));
    for line in lines {
        text.push_str(line);
        text.push('\n');
    }
    drop(io::stderr().lock().write_all(text.as_bytes()));
}

/// Leaves the last progress on the screen.
pub fn keep_progress() {
    *locked(&DRAWN) = 0;
}

static ENDING: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Keeps `lines` for [`ending`], so that the result of a command follows all of its remarks.
pub fn end_with(lines: Vec<String>) {
    *locked(&ENDING) = lines;
}

/// Prints the notes that were kept for the end of the command.
pub fn ending() {
    let lines = std::mem::take(&mut *locked(&ENDING));
    lines.iter().for_each(note);
}

/// Prints one JSON document on one line.
pub fn json(value: &impl Serialize) -> Result<(), Failure> {
    let text = serde_json::to_string(value)
        .map_err(|error| Failure::internal("cannot serialize the output", &error))?;
    line(text);
    Ok(())
}

/// Prints a failure on stderr.
pub fn failure(failure: &Failure, as_json: bool) {
    if as_json {
        let short = |text: &String| escape::short(text).into_owned();
        let details = || failure.details.iter().map(short).collect();
        let json = failure.json.clone().map(|json| escape::shortened(*json));
        let mut value = serde_json::json!({
            "error": {
                "code": failure.exit as u8,
                "message": excerpt(&failure.message),
                "details": json.unwrap_or_else(details),
                "hint": failure.hint.as_ref().map(short),
            }
        });
        if let Some(refusal) = &failure.refusal {
            value["error"]["refusal"] = escape::shortened(serde_json::json!(refusal));
        }
        write_stderr(&escape::lines(&value.to_string()));
        return;
    }
    // The excerpt may contain colours, which are kept.
    for line in failure.excerpt.iter().flat_map(|excerpt| excerpt.lines()) {
        write_stderr(&escape::styled(&escape::short(line)));
    }
    for detail in &failure.details {
        note(detail);
    }
    note(format!("error: {}", excerpt(&failure.message)));
    if let Some(hint) = &failure.hint {
        note(format!("next: {hint}"));
    }
}

pub fn code(exit: Exit) -> std::process::ExitCode {
    std::process::ExitCode::from(exit as u8)
}
