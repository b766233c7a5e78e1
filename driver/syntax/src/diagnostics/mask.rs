//! Masks anything that looks like a credential before the file is quoted in an error.
//!
//! Each byte becomes one `*`, so spans stay valid. It works on raw text, because files with syntax
//! errors are quoted too.

use std::ops::Range;

use executor_secret::credential;
use reconciler_core::redact::is_secret_key;

use crate::keys;

/// Returns `text` with the `known` spans and the values of secret-looking keys masked.
pub(crate) fn mask(text: &str, known: impl IntoIterator<Item = Range<usize>>) -> String {
    let mut spans: Vec<Range<usize>> = known.into_iter().collect();
    let mut offset = 0;
    let mut before = ["", ""];
    for line in text.split_inclusive('\n') {
        let by_key = secrets(line);
        // In `key=value`, mask only the value and keep the key readable.
        let mut words = credential::find(line, &mut before);
        words.retain(|word| !by_key.iter().any(|span| word.contains(&span.start)));
        spans.extend(by_key.iter().filter_map(|span| array_at(text, offset + span.start)));

        let found = by_key.into_iter().chain(words);
        spans.extend(found.map(|span| offset + span.start..offset + span.end));
        offset += line.len();
    }
    spans.sort_by_key(|span| span.start);
    let mut out = String::with_capacity(text.len());
    let mut done = 0;
    for span in spans {
        let start = span.start.max(done);
        out.push_str(text.get(done..start).unwrap_or_default());
        done = span.end.max(start);
        push_stars(&mut out, text.get(start..done).unwrap_or_default());
    }
    out.push_str(text.get(done..).unwrap_or_default());
    out
}

/// Appends one `*` per byte, keeping line ends and quotes.
fn push_stars(out: &mut String, hidden: &str) {
    for c in hidden.chars() {
        let shown = if matches!(c, '\n' | '\r' | '"' | '\'') { c } else { '*' };
        out.extend(std::iter::repeat_n(shown, c.len_utf8()));
    }
}

/// Returns the spans in a line that follow a secret-looking key or the word `bearer`.
fn secrets(line: &str) -> Vec<Range<usize>> {
    let mut spans: Vec<Range<usize>> = Vec::new();
    for (at, _) in line.match_indices(['=', ':']) {
        if spans.last().is_some_and(|span| at < span.end) {
            continue;
        }
        let key = line.get(..at).unwrap_or_default().trim_end().trim_end_matches(['"', '\'']);
        let in_key = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
        let start = key.char_indices().rev().find(|(_, c)| !in_key(*c));
        let start = start.map_or(0, |(at, c)| at + c.len_utf8());
        let key = key.get(start..).unwrap_or_default();
        // The format's own keys never hold a secret, even if the name suggests one
        // (`max_lost_per_pass`).
        if is_secret_key(key) && !keys::is_known(key) {
            let span = value_after(line, at + 1);
            let value = line.get(span.clone()).unwrap_or_default();
            // The `keys` of [supply.signature] name files of public keys.
            let end = value.trim_end_matches(['"', '\'', ']', ' ']).rsplit_once('.');
            let names_files = value == "[" || matches!(end, Some((_, "pub" | "pem")));
            if key != "keys" || !names_files {
                spans.push(span);
            }
        }
    }
    let lower = line.to_ascii_lowercase();
    let mut bearers: Vec<Range<usize>> = Vec::new();
    for (at, word) in lower.match_indices("bearer ") {
        if bearers.last().is_none_or(|span| at >= span.end) {
            bearers.push(value_after(line, at + word.len()));
        }
    }
    spans.extend(bearers);
    spans
}

/// Returns the span of the array that begins at `start`, such as the values of a variable in a
/// `matrix`. It may have several lines. Without its end, it is the rest of the text.
fn array_at(text: &str, start: usize) -> Option<Range<usize>> {
    let items = text.get(start..)?.strip_prefix('[')?;
    let mut at = start + 1;
    for (index, character) in items.char_indices() {
        let position = start + 1 + index;
        match character {
            // It is a part of the last string.
            _ if position < at => {}
            '"' | '\'' => at = value_after(text, position).end,
            ']' => return Some(start..position + 1),
            _ => {}
        }
    }
    Some(start..text.len())
}

/// Returns the span of the value at `from`: a quoted string, or everything up to a separator.
fn value_after(line: &str, from: usize) -> Range<usize> {
    let rest = line.get(from..).unwrap_or_default();
    let start = from + (rest.len() - rest.trim_start().len());
    let value = line.get(start..).unwrap_or_default();
    let quote = value.chars().next().filter(|c| matches!(c, '"' | '\''));
    let length = match quote {
        // Skip escaped quotes. Skipping one too many is safe: it only masks more.
        Some(quote) => value
            .char_indices()
            .skip(1)
            .find(|(at, c)| *c == quote && !value.get(..*at).unwrap_or_default().ends_with('\\'))
            .map(|(at, _)| at + 1),
        None => value.find([',', '}', ']', '"', '\'']),
    };
    start..start + length.unwrap_or_else(|| value.trim_end().len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_secret_keys_are_starred_in_place() {
        let table = [
            ("API_TOKEN = \"abc\"\nport = 1\n", "API_TOKEN = \"***\"\nport = 1\n"),
            ("env = { PASSWORD = \"a b\", X = \"y\" }", "env = { PASSWORD = \"***\", X = \"y\" }"),
            ("command = [\"x\", \"--token=abc\"]", "command = [\"x\", \"--token=***\"]"),
            ("TOKEN = \"open end", "TOKEN = \"********"),
            ("h = \"Authorization: Bearer abc\"", "h = \"Authorization: **********\""),
            ("SECRET = \"é\"", "SECRET = \"**\""),
            ("TOKEN = ['a]',\n'b']\nx = 'y'", "TOKEN = *'**'*\n'*'*\nx = 'y'"),
            ("keys = \"cosign.pub\"", "keys = \"cosign.pub\""),
            ("keys = \"abc\"", "keys = \"***\""),
            ("greeting = \"hello\"", "greeting = \"hello\""),
        ];
        for (given, masked) in table {
            assert_eq!(mask(given, []), masked);
        }
    }
}
