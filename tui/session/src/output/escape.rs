//! Makes untrusted text, such as names, arguments and paths, safe to print on a terminal.

use std::borrow::Cow;

use reconciler_core::redact::shows;
use serde_json::Value;

/// Longer lines are shortened. The limit is above the length of any suggested command.
const LINE_MAX: usize = 6_000;
/// Characters kept from the start and end of a long line, which give its subject and its error.
const HEAD: usize = 2_000;
const TAIL: usize = 400;

/// Replaces control and invisible characters with JSON escapes, except newlines and tabs.
pub(crate) fn lines(text: &str) -> Cow<'_, str> {
    escaped(text, |c| matches!(c, ' ' | '\n' | '\t') || shows(c))
}

/// Like `lines`, but also escapes newlines and tabs, and shortens a long line.
pub fn line(text: &str) -> Cow<'_, str> {
    match short(text) {
        Cow::Borrowed(text) => escaped(text, |c| c == ' ' || shows(c)),
        Cow::Owned(text) => Cow::Owned(escaped(&text, |c| c == ' ' || shows(c)).into_owned()),
    }
}

/// Like `lines`, but keeps colour sequences.
pub fn styled(text: &str) -> String {
    let mut parts = text.split('\u{1b}');
    let mut out = lines(parts.next().unwrap_or_default()).into_owned();
    for part in parts {
        out.push_str(if is_colour(part) { "\u{1b}" } else { "\\u001b" });
        out.push_str(&lines(part));
    }
    out
}

/// True if `text`, which follows an escape character, starts with a colour sequence.
fn is_colour(text: &str) -> bool {
    let Some((numbers, _)) = text.strip_prefix('[').and_then(|rest| rest.split_once('m')) else {
        return false;
    };
    numbers.chars().all(|c| c.is_ascii_digit() || c == ';')
}

/// Cuts the middle out of a text that is too long to read.
pub(crate) fn short(text: &str) -> Cow<'_, str> {
    let length = text.chars().count();
    if length <= LINE_MAX {
        return Cow::Borrowed(text);
    }
    let head: String = text.chars().take(HEAD).collect();
    let tail: String = text.chars().skip(length.saturating_sub(TAIL)).collect();
    let left_out = length.saturating_sub(HEAD.saturating_add(TAIL));
    Cow::Owned(format!("{head}… ({left_out} characters left out) …{tail}"))
}

/// Applies [`short`] to every string in a JSON document.
pub(crate) fn shortened(value: Value) -> Value {
    match value {
        Value::String(text) => Value::String(short(&text).into_owned()),
        Value::Array(items) => items.into_iter().map(shortened).collect(),
        Value::Object(members) => {
            members.into_iter().map(|(name, value)| (name, shortened(value))).collect()
        }
        plain @ (Value::Null | Value::Bool(_) | Value::Number(_)) => plain,
    }
}

fn escaped(text: &str, is_safe: impl Fn(char) -> bool) -> Cow<'_, str> {
    if text.chars().all(&is_safe) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len().saturating_add(16));
    for c in text.chars() {
        match c {
            c if is_safe(c) => out.push(c),
            '\n' => out.push_str("\\n"),
            c => {
                let mut units = [0; 2];
                out.extend(c.encode_utf16(&mut units).iter().map(|unit| format!("\\u{unit:04x}")));
            }
        }
    }
    Cow::Owned(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The escapes are valid JSON for the same text.
    #[test]
    fn invisible_characters_are_escaped() {
        assert_eq!(line("plain ö text"), "plain ö text");
        assert_eq!(
            line("a\u{1b}[2Jb\u{9b}c\u{202e}\nd\t"),
            "a\\u001b[2Jb\\u009bc\\u202e\\nd\\u0009"
        );
        assert_eq!(lines("a\n\tb\r\u{e0041}"), "a\n\tb\\u000d\\udb40\\udc41");
        let json = serde_json::to_string("\u{85}\u{2066}\u{e0041}").unwrap();
        let read: String = serde_json::from_str(&lines(&json)).unwrap();
        assert_eq!(read, "\u{85}\u{2066}\u{e0041}");
    }

    #[test]
    fn only_colour_sequences_are_kept() {
        assert_eq!(styled("\u{1b}[1;31mred\u{1b}[0m"), "\u{1b}[1;31mred\u{1b}[0m");
        assert_eq!(
            styled("a\u{1b}[2Jm\u{1b}]0;t\u{9b}\u{1b}"),
            "a\\u001b[2Jm\\u001b]0;t\\u009b\\u001b"
        );
    }

    #[test]
    fn a_long_line_is_shortened_in_the_middle() {
        let long = format!("`{}` is no count", "9".repeat(100_000));
        let shown = line(&long);
        assert!(
            shown.len() < 3_000 && shown.starts_with("`999") && shown.ends_with("9` is no count")
        );
        assert!(shown.contains("characters left out"), "{shown}");
        assert_eq!(line(&"x".repeat(LINE_MAX)).len(), LINE_MAX);
    }
}
