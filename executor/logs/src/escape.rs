//! Removes escape sequences and control characters from a line, except for colours.

use std::borrow::Cow;

use executor_util::progress_bar::last_drawing;
use reconciler_model::redact::shows;

const ESC: char = '\u{1b}';
const RESET: &str = "\u{1b}[0m";
/// The longest parameters of a colour sequence that is kept.
const PARAMETERS_MAX: usize = 96;

/// `line` with only text, tabs and colour (SGR) sequences. A colour ends with the line.
pub(super) fn coloured(line: &str) -> String {
    let (mut out, mut is_coloured) = (String::with_capacity(line.len()), false);
    let mut rest = last_drawing(line).chars();
    while let Some(c) = rest.next() {
        match c {
            ' '..='~' | '\t' => out.push(c),
            ESC => {
                let after = rest.as_str();
                let (sequence, after) = after.split_at(sequence_len(after));
                if let Some(parameters) = colour(sequence) {
                    out.push(ESC);
                    out.push_str(sequence);
                    is_coloured = !parameters.bytes().all(|byte| byte == b'0');
                }
                rest = after.chars();
            }
            c if c.is_whitespace() => out.push(' '),
            c if shows(c) => out.push(c),
            _hidden => {}
        }
    }
    if is_coloured {
        out.push_str(RESET);
    }
    out
}

/// Removes the colours from the text of a [`LogRun`](super::LogRun) or [`LogLine`](super::LogLine).
pub fn without_colours(text: &str) -> Cow<'_, str> {
    if memchr::memchr(0x1b, text.as_bytes()).is_none() {
        return Cow::Borrowed(text);
    }
    let mut parts = text.split(ESC);
    let first = parts.next();
    let others = parts.map(|part| part.split_once('m').map_or("", |(_, text)| text));
    Cow::Owned(first.into_iter().chain(others).collect())
}

/// Removes every escape sequence from raw output.
pub fn without_escapes(text: &str) -> String {
    let mut parts = text.split(ESC);
    let first = parts.next();
    let others = parts.map(|part| {
        // A string without its terminator must not hide the lines after it.
        let line = part.lines().next().unwrap_or_default();
        part.split_at(sequence_len(line)).1
    });
    first.into_iter().chain(others).collect()
}

fn colour(sequence: &str) -> Option<&str> {
    let parameters = sequence.strip_prefix('[')?.strip_suffix('m')?;
    let is_valid = parameters.bytes().all(|byte| matches!(byte, b'0'..=b';'));
    (is_valid && parameters.len() <= PARAMETERS_MAX).then_some(parameters)
}

/// The length of the sequence at the start of `text`, which follows an escape character.
fn sequence_len(text: &str) -> usize {
    let bytes = text.as_bytes();
    let ended = |from: usize, last_inner: u8| {
        let inner = bytes.iter().skip(from).take_while(|byte| (b' '..=last_inner).contains(byte));
        let end = from + inner.count();
        end + usize::from(bytes.get(end).is_some_and(u8::is_ascii_graphic))
    };
    match bytes.first() {
        Some(b'[') => ended(1, b'?'),
        // A string runs to a bell or the next escape, which is its terminator.
        Some(b']' | b'P' | b'X' | b'^' | b'_') => text.find(['\u{7}', ESC]).unwrap_or(text.len()),
        Some(_) | None => ended(0, b'/'),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_colours_are_kept() {
        for (line, want) in [
            ("^[1;31mred^[0m\tö", "^[1;31mred^[0m\tö"),
            ("^[38:5:2mopen", "^[38:5:2mopen^[0m"),
            ("a^[2J^[?1049h^[>4;2m^[6nb", "ab"),
            ("a^]0;title\u{7}b^]8;;http://x^\\link^]52;c;no end", "ablink"),
            ("a^Pq#0^\\b^c^(0^7c^", "abc"),
            ("\r1 of 3\r2 of 3\r3 of 3\r      \r", "3 of 3"),
            ("a\u{8}\u{0}\u{7f}\u{9b}\u{202e}b\rc\r", "ab c"),
            ("^[^[2Jé^é^[1é", "ééé"),
        ] {
            assert_eq!(coloured(&line.replace('^', "\u{1b}")).replace(ESC, "^"), want);
        }
        assert_eq!(without_colours("a\u{1b}[1;31mm\u{1b}[mb"), "amb");
    }
}
