//! Text as a terminal may be given it, whoever wrote it: a name, an argument and a path may hold anything.

use std::borrow::Cow;

use reconciler_core::redact::shows;
use serde_json::Value;

/// Characters of the longest line that a person is told; more than any command that works as it stands.
const LINE_MAX: usize = 6_000;
/// How many of them are kept of a longer one: its beginning says what it is about, its end what is wrong.
const HEAD: usize = 2_000;
const TAIL: usize = 400;

/// Text with every sign that nobody sees, or that steers a terminal, as its code in JSON; lines and tabs stay.
pub(crate) fn lines(text: &str) -> Cow<'_, str> {
    escaped(text, |c| matches!(c, ' ' | '\n' | '\t') || shows(c))
}

/// The same on one line, of a length that can be read.
pub(crate) fn line(text: &str) -> Cow<'_, str> {
    match short(text) {
        Cow::Borrowed(text) => escaped(text, |c| c == ' ' || shows(c)),
        Cow::Owned(text) => Cow::Owned(escaped(&text, |c| c == ' ' || shows(c)).into_owned()),
    }
}

/// Lines that were made for a terminal: their colours stay, and nothing else that steers one.
pub(crate) fn styled(text: &str) -> String {
    let mut parts = text.split('\u{1b}');
    let mut out = lines(parts.next().unwrap_or_default()).into_owned();
    for part in parts {
        out.push_str(if is_colour(part) { "\u{1b}" } else { "\\u001b" });
        out.push_str(&lines(part));
    }
    out
}

/// True for what makes a colour of the escape before it.
fn is_colour(text: &str) -> bool {
    let Some((numbers, _)) = text.strip_prefix('[').and_then(|rest| rest.split_once('m')) else {
        return false;
    };
    numbers.chars().all(|c| c.is_ascii_digit() || c == ';')
}

/// The beginning and the end of what is far too long to be read.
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

/// The same of every text in a document.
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

    /// What steers a terminal or turns the reading direction is shown as its code; in JSON that is the same text.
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
