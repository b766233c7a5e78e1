//! Colour selection and time formatting.

use std::{
    ffi::OsString,
    io::{self, IsTerminal as _},
    sync::OnceLock,
};

use clap::{ColorChoice, ValueEnum};
use jiff::SignedDuration;
use reconciler_core::time::Timestamp;

/// The value of `--color`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum When {
    Auto,
    Always,
    Never,
}

static COLOR: OnceLock<When> = OnceLock::new();

/// Sets the colour mode for the rest of the process.
pub fn set_color(when: When) {
    // This is called once, so `set` cannot fail.
    let _first = COLOR.set(when);
}

/// The last `--color` of a command line that is not parsed yet.
pub fn requested(words: &[OsString]) -> ColorChoice {
    let words: Vec<_> =
        words.iter().filter_map(|word| word.to_str()).take_while(|word| *word != "--").collect();
    let value = |(at, word): (usize, &&str)| match word.strip_prefix("--color")? {
        "" => words.get(at + 1)?.parse().ok(),
        rest => rest.strip_prefix('=')?.parse().ok(),
    };
    words
        .iter()
        .enumerate()
        .rev()
        .find_map(value)
        .filter(|choice| *choice != ColorChoice::Auto)
        .unwrap_or_else(|| {
            // clap would use colour on a dumb terminal whenever `CI` is set.
            let is_dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
            let is_forced = std::env::var_os("CLICOLOR_FORCE").is_some();
            if is_dumb && !is_forced { ColorChoice::Never } else { ColorChoice::Auto }
        })
}

/// True if stderr should be coloured. `--color` takes precedence, then `NO_COLOR`, then
/// `CLICOLOR_FORCE`, then whether stderr is a capable terminal.
pub(crate) fn stderr_is_styled() -> bool {
    is_styled(io::stderr().is_terminal())
}

/// Like `stderr_is_styled`, for stdout.
pub fn stdout_is_styled() -> bool {
    is_styled(io::stdout().is_terminal())
}

fn is_styled(is_terminal: bool) -> bool {
    let set = |name| std::env::var(name).ok().filter(|value: &String| !value.is_empty());
    match COLOR.get().copied().unwrap_or(When::Auto) {
        When::Always => true,
        When::Never => false,
        When::Auto if set("NO_COLOR").is_some() => false,
        When::Auto if set("CLICOLOR_FORCE").is_some_and(|value| value != "0") => true,
        When::Auto => is_terminal && set("TERM").is_some_and(|term| term != "dumb"),
    }
}

/// The zone in which times are shown, unless that is UTC.
static ZONE: std::sync::OnceLock<jiff::tz::TimeZone> = std::sync::OnceLock::new();

/// Shows all later times in the person's time zone.
pub fn use_local_time() {
    ZONE.get_or_init(|| crate::remote_command::now().time_zone().clone());
}

/// A time as RFC 3339, to the millisecond.
pub fn instant(at: jiff::Timestamp) -> String {
    match ZONE.get() {
        Some(zone) => format!("{:.3}", at.display_with_offset(zone.to_offset(at))),
        None => format!("{at:.3}"),
    }
}

/// Like [`instant`], for a time from the journal.
pub fn time(at: Timestamp) -> String {
    let ms = i64::try_from(at.as_millis()).unwrap_or(i64::MAX);
    let utc = jiff::Timestamp::from_millisecond(ms);
    utc.map_or_else(|_far| format!("{ms} ms"), instant)
}

/// A duration in short form, such as `1m05s`.
pub fn length(ms: u64) -> String {
    let whole = SignedDuration::from_millis(i64::try_from(ms).unwrap_or(i64::MAX));
    let secs = whole.as_secs();
    match secs {
        0 => format!("{ms}ms"),
        1..60 => format!("{secs}s"),
        60..3_600 => format!("{}m{:02}s", secs / 60, secs % 60),
        3_600..86_400 => format!("{}h{:02}m", secs / 3_600, secs % 3_600 / 60),
        _ => format!("{}d{:02}h", secs / 86_400, secs % 86_400 / 3_600),
    }
}
