//! Finds the forms of secret values in a text, even if they are escaped or wrapped over lines.

use std::{collections::BTreeMap, ops::Range};

use reconciler_model::redact::shows;

use super::encodings::{Form, is_base64};

/// Forms indexed by their first character.
pub(crate) type Forms = BTreeMap<char, Vec<Form>>;

/// The result of a search.
#[derive(Debug, Default)]
pub struct Found {
    /// The spans of complete matches, sorted and disjoint.
    pub whole: Vec<Range<usize>>,
    /// The first match that the end of the text truncates: its start, and its length in characters.
    pub cut: Option<(usize, usize)>,
}

/// Maximum padding characters in base64.
const PADDING_MAX: u32 = 2;

/// An escaping scheme.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Escapes {
    None,
    Url,
    Json,
}

/// One decoded unit of text.
enum Unit {
    /// A character and its encoded length in bytes.
    Char(char, usize),
    /// An escape sequence that the end of the text truncates.
    Cut,
}

enum Match {
    /// The end of the match, and whether more text could extend it.
    Whole(usize, bool),
    Cut(usize),
    No,
}

/// The matches that start at one offset.
#[derive(Default)]
struct Matches {
    /// The end of the longest complete match.
    end: Option<usize>,
    /// The length in characters of the longest truncated match.
    cut: Option<usize>,
    /// True if the preceding character contains bits of the value.
    shares_before: bool,
}

/// Searches `text` for `forms`.
pub(crate) fn search(text: &str, forms: &Forms) -> Found {
    let mut found = Found::default();
    let used = [(Escapes::Url, text.contains('%')), (Escapes::Json, text.contains('\\'))];
    let used = used.into_iter().filter_map(|(escapes, used)| used.then_some(escapes));
    let modes: Vec<Escapes> = [Escapes::None].into_iter().chain(used).collect();
    // Most characters start neither a form nor an escape.
    let bit = |c: char| 1_u128.checked_shl(c.into()).unwrap_or(0);
    let starts = forms.keys().chain(&['%', '\\']).fold(0, |starts, c| starts | bit(*c));
    let may_start = |c: char| (!c.is_ascii() || starts & bit(c) != 0) && shows(c);
    for (at, _) in text.char_indices().filter(|(_, c)| may_start(*c)) {
        let mut matches = Matches::default();
        for escapes in &modes {
            collect_matches(text, at, forms, *escapes, &mut matches);
        }
        let Matches { end, cut, shares_before } = matches;
        if let Some(count) = cut {
            found.cut = found.cut.or(Some((at, count)));
        }
        let before = text.get(..at).and_then(|before| before.chars().next_back());
        let shared = before.filter(|ch| shares_before && is_base64(*ch)).map_or(0, char::len_utf8);
        let at = at - shared;
        // Merge overlapping matches.
        match (end, found.whole.last_mut()) {
            (Some(end), Some(last)) if at < last.end => last.end = last.end.max(end),
            (Some(end), _) => found.whole.push(at..end),
            (None, _) => {}
        }
    }
    found
}

/// Adds the matches that start at `at` under one escaping scheme.
fn collect_matches(text: &str, at: usize, forms: &Forms, escapes: Escapes, matches: &mut Matches) {
    let first = match unit(text.get(at..).unwrap_or_default(), escapes) {
        Some(Unit::Char(first, _)) => first,
        Some(Unit::Cut) => return matches.cut = matches.cut.max(Some(0)),
        None => return,
    };
    for form in forms.get(&first).into_iter().flatten() {
        match match_form(text, at, form, 0, escapes) {
            Match::Whole(to, open) => {
                matches.end = matches.end.max(Some(to));
                matches.cut = matches.cut.max(open.then_some(form.chars.len()));
                matches.shares_before |= form.shares_before;
            }
            Match::Cut(count) => matches.cut = matches.cut.max(Some(count)),
            Match::No => {}
        }
    }
}

/// If `text` starts with the last `least` or more characters of a form, returns where they end.
pub(crate) fn rest(text: &str, forms: &Forms, least: usize) -> Option<usize> {
    /// Maximum bytes left of an escape sequence whose start was cut off.
    const PARTIAL_ESCAPE_MAX: usize = 11;
    let mut end = None;
    for form in forms.values().flatten() {
        for from in 1..=form.chars.len().saturating_sub(least) {
            let schemes = [
                (Escapes::None, 0),
                (Escapes::Url, PARTIAL_ESCAPE_MAX),
                (Escapes::Json, PARTIAL_ESCAPE_MAX),
            ];
            for (escapes, at) in schemes
                .into_iter()
                .flat_map(|(scheme, most)| (0..=most).map(move |at| (scheme, at)))
            {
                end = end.max(match match_form(text, at, form, from, escapes) {
                    Match::Whole(to, _) => Some(to),
                    Match::Cut(count) => (count - from >= least).then_some(text.len()),
                    Match::No => None,
                });
            }
        }
    }
    end
}

/// Compares `form`, starting at its character `from`, with the text at `at`.
fn match_form(text: &str, at: usize, form: &Form, from: usize, escapes: Escapes) -> Match {
    let (mut offset, mut count) = (at, from);
    while let Some(want) = form.chars.get(count) {
        let rest = text.get(offset..).unwrap_or_default();
        match unit(rest, escapes) {
            None | Some(Unit::Cut) => return Match::Cut(count),
            Some(Unit::Char(ch, len)) => {
                if shows(ch) {
                    if ch != *want {
                        return Match::No;
                    }
                    count += 1;
                }
                offset += len;
            }
        }
    }
    if form.shares_after {
        with_padding(text, offset, escapes)
    } else {
        Match::Whole(offset, false)
    }
}

/// Extends a base64 match that ends at `end` over the shared character and the padding.
fn with_padding(text: &str, mut end: usize, escapes: Escapes) -> Match {
    let (mut offset, mut shared, mut padding) = (end, false, 0);
    loop {
        match unit(text.get(offset..).unwrap_or_default(), escapes) {
            None | Some(Unit::Cut) => return Match::Whole(end, padding < PADDING_MAX),
            Some(Unit::Char(ch, len)) => {
                offset += len;
                match ch {
                    ch if !shows(ch) => continue,
                    ch if !shared && is_base64(ch) => shared = true,
                    '=' if shared && padding < PADDING_MAX => padding += 1,
                    _other => return Match::Whole(end, false),
                }
                end = offset;
            }
        }
    }
}

/// Decodes the first character of `rest`. `None` if `rest` is empty.
fn unit(rest: &str, escapes: Escapes) -> Option<Unit> {
    let c = rest.chars().next()?;
    let ch = match (escapes, c) {
        (Escapes::Url, '%') => decode_url(rest),
        (Escapes::Json, '\\') => decode_json(rest),
        (Escapes::None | Escapes::Url | Escapes::Json, _) => None,
    };
    Some(ch.unwrap_or(Unit::Char(c, c.len_utf8())))
}

/// Decodes a percent-encoded character such as `%C3%A9`. `None` if it is not a valid escape.
fn decode_url(rest: &str) -> Option<Unit> {
    let mut bytes = Vec::new();
    let mut tail = rest;
    // A UTF-8 character has at most four bytes.
    while bytes.len() < 4 {
        let Some(after) = tail.strip_prefix('%') else {
            return (tail.is_empty() && !bytes.is_empty()).then_some(Unit::Cut);
        };
        let Some(digits) = after.get(..2) else {
            let is_prefix = after.chars().all(|c| c.is_ascii_hexdigit());
            return is_prefix.then_some(Unit::Cut);
        };
        bytes.push(hex(digits).and_then(|n| u8::try_from(n).ok())?);
        tail = after.get(2..).unwrap_or_default();
        match std::str::from_utf8(&bytes) {
            Ok(text) => return Some(Unit::Char(text.chars().next()?, rest.len() - tail.len())),
            Err(error) if error.error_len().is_some() => return None,
            Err(_needs_more) => {}
        }
    }
    None
}

/// Decodes a JSON escape such as `\n` or `\u00e9`. `None` if it is not a valid escape.
fn decode_json(rest: &str) -> Option<Unit> {
    let Some(kind) = rest.chars().nth(1) else { return Some(Unit::Cut) };
    match kind {
        '"' | '\\' | '/' => return Some(Unit::Char(kind, 2)),
        'n' | 'r' | 't' | 'b' | 'f' => return Some(Unit::Char(' ', 2)),
        'u' => {}
        _ => return None,
    }
    let four = |rest: &str| match rest.get(..4) {
        Some(digits) => hex(digits).map(Some),
        None => rest.chars().all(|c| c.is_ascii_hexdigit()).then_some(None),
    };
    let Some(high) = four(rest.get(2..)?)? else { return Some(Unit::Cut) };
    if let Some(ch) = char::from_u32(high) {
        return Some(Unit::Char(ch, 6));
    }
    // This is the high half of a surrogate pair.
    let after = rest.get(6..)?;
    let Some(second) = after.strip_prefix("\\u") else {
        return "\\u".starts_with(after).then_some(Unit::Cut);
    };
    let Some(low) = four(second)? else { return Some(Unit::Cut) };
    let pair = [u16::try_from(high).ok()?, u16::try_from(low).ok()?];
    let ch = char::decode_utf16(pair).next()?.ok()?;
    Some(Unit::Char(ch, 12))
}

fn hex(digits: &str) -> Option<u32> {
    let all = digits.bytes().all(|b| b.is_ascii_hexdigit());
    u32::from_str_radix(digits, 16).ok().filter(|_| all)
}
