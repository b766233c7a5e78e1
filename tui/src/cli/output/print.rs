//! Printing: what goes to stdout and stderr, and nothing of it steers a terminal. How times and styles look stands in
//! `style`, how text is made harmless in `visible`.

use std::{
    io::{self, Write as _},
    sync::atomic::{AtomicBool, AtomicU8, Ordering},
};

use reconciler_core::redact::excerpt;
use serde::Serialize;

use super::{
    escape,
    exit::{Exit, Failure},
};

/// What became of stdout: it works, its reader went away, or it takes nothing more.
static STDOUT: AtomicU8 = AtomicU8::new(WORKS);
/// True where stderr is a program's.
static QUIET: AtomicBool = AtomicBool::new(false);
const WORKS: u8 = 0;
const READER_GONE: u8 = 1;
const LOST: u8 = 2;

/// Prints one line of data. A reader that went away ends the printing, not the program.
pub(crate) fn line(text: impl AsRef<str>) {
    record_write(writeln!(io::stdout().lock(), "{}", escape::lines(text.as_ref())));
}

/// Prints data as it is.
pub(crate) fn raw(bytes: &[u8]) {
    let mut stdout = io::stdout().lock();
    record_write(stdout.write_all(bytes).and_then(|()| stdout.flush()));
}

/// Notes what became of something that was printed.
pub(crate) fn record_write(result: io::Result<()>) {
    if let Err(error) = result {
        let gone = error.kind() == io::ErrorKind::BrokenPipe;
        STDOUT.fetch_max(if gone { READER_GONE } else { LOST }, Ordering::Relaxed);
    }
}

/// True if nobody reads what is printed any more: what only prints may end.
pub(crate) fn is_stdout_closed() -> bool {
    STDOUT.load(Ordering::Relaxed) != WORKS
}

/// True if printed data was lost although somebody wanted it, as on a full disk.
pub(crate) fn was_lost() -> bool {
    STDOUT.load(Ordering::Relaxed) == LOST
}

/// Prints one line for the person at the terminal; nothing once stderr is a program's.
pub(crate) fn note(text: impl AsRef<str>) {
    if !QUIET.load(Ordering::Relaxed) {
        write_stderr(&escape::line(text.as_ref()));
    }
}

/// From now on stderr holds nothing but a failure: a program reads it.
pub(crate) fn set_quiet() {
    QUIET.store(true, Ordering::Relaxed);
}

/// Tells the person at the terminal a text of several lines that somebody else made, such as an excerpt.
pub(crate) fn notes(text: &str) {
    for line in text.lines() {
        note(line);
    }
}

fn write_stderr(text: &str) {
    drop(writeln!(io::stderr().lock(), "{text}"));
}

/// Prints one JSON document on one line.
pub(crate) fn json(value: &impl Serialize) -> Result<(), Failure> {
    let text = serde_json::to_string(value)
        .map_err(|error| Failure::internal("the answer cannot be written", &error))?;
    line(text);
    Ok(())
}

/// Prints why a verb failed.
pub(crate) fn failure(failure: &Failure, as_json: bool) {
    if as_json {
        let short = |text: &String| escape::short(text).into_owned();
        let details = || failure.details.iter().map(short).collect();
        let json = failure.json.clone().map(|json| escape::shortened(*json));
        let value = serde_json::json!({
            "error": {
                "code": failure.exit as u8,
                "message": excerpt(&failure.message),
                "details": json.unwrap_or_else(details),
                "hint": failure.hint.as_ref().map(short),
            }
        });
        write_stderr(&escape::lines(&value.to_string()));
        return;
    }
    // It was made for a terminal, styles included.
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

/// The exit code as the process ends with it.
pub(crate) fn code(exit: Exit) -> std::process::ExitCode {
    std::process::ExitCode::from(exit as u8)
}
