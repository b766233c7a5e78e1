//! The duration parser, shared by the config file and the command line.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

/// Parses a duration such as `250ms`, `1.5s`, `1m 30s` or `2d`. The largest unit comes first, and a
/// day is 24 hours. A number alone counts seconds.
///
/// Returns `None` if `text` is not a duration, is negative, or counts months or years.
pub fn parse_duration(text: &str) -> Option<Duration> {
    let text = text.trim();
    let unit =
        if text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') { "s" } else { "" };
    let span: Span = format!("{text}{unit}").parse().ok()?;
    span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}
