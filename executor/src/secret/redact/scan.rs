//! Finds forms of secrets in a text, however their signs are escaped and wrapped.

use std::{collections::BTreeMap, ops::Range};

use reconciler_core::redact::shows;

use super::encodings::{Form, is_base64};

/// Forms by their first sign.
pub(crate) type Forms = BTreeMap<char, Vec<Form>>;

/// What was found in a text.
#[derive(Debug, Default)]
pub(crate) struct Found {
    /// Where forms stand, in order and apart.
    pub(crate) whole: Vec<Range<usize>>,
    /// Where a form begins that the end of the text cuts off, and how many of its signs are there.
    pub(crate) cut: Option<(usize, usize)>,
}

/// How many signs fill a run of base64 up, at most.
const FILLS_MAX: u32 = 2;

/// How signs may be escaped.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Escapes {
    None,
    Url,
    Json,
}

/// What stands at one place of a text.
enum Unit {
    /// A sign, and how many bytes it takes.
    Sign(char, usize),
    /// The beginning of an escape that the end of the text cuts off.
    Cut,
}

enum Match {
    /// Where it ends, and whether the end of the text may cut a rest of it off.
    Whole(usize, bool),
    Cut(usize),
    No,
}

/// What begins at one place of a text.
#[derive(Default)]
struct Begun {
    /// Where the longest form ends.
    end: Option<usize>,
    /// How many signs there are of one that the end of the text cuts off.
    cut: Option<usize>,
    /// True if the sign before is partly the value's.
    shares_before: bool,
}

/// Searches `text` for `forms`.
pub(crate) fn search(text: &str, forms: &Forms) -> Found {
    let mut found = Found::default();
    let used = [(Escapes::Url, text.contains('%')), (Escapes::Json, text.contains('\\'))];
    let used = used.into_iter().filter_map(|(escapes, used)| used.then_some(escapes));
    let modes: Vec<Escapes> = [Escapes::None].into_iter().chain(used).collect();
    for (at, _) in text.char_indices().filter(|(_, c)| shows(*c)) {
        let mut begun = Begun::default();
        for escapes in &modes {
            begins_at(text, at, forms, *escapes, &mut begun);
        }
        let Begun { end, cut, shares_before } = begun;
        if let Some(count) = cut {
            found.cut = found.cut.or(Some((at, count)));
        }
        let before = text.get(..at).and_then(|before| before.chars().next_back());
        let shared =
            before.filter(|sign| shares_before && is_base64(*sign)).map_or(0, char::len_utf8);
        let at = at - shared;
        // A value may begin within another: both go, down to the last sign of either.
        match (end, found.whole.last_mut()) {
            (Some(end), Some(last)) if at < last.end => last.end = last.end.max(end),
            (Some(end), _) => found.whole.push(at..end),
            (None, _) => {}
        }
    }
    found
}

/// Adds to `begun` what begins at `at` with signs that are escaped so.
fn begins_at(text: &str, at: usize, forms: &Forms, escapes: Escapes, begun: &mut Begun) {
    let first = match unit(text.get(at..).unwrap_or_default(), escapes) {
        Some(Unit::Sign(first, _)) => first,
        Some(Unit::Cut) => return begun.cut = begun.cut.max(Some(0)),
        None => return,
    };
    for form in forms.get(&first).into_iter().flatten() {
        match at_place(text, at, form, 0, escapes) {
            Match::Whole(to, open) => {
                begun.end = begun.end.max(Some(to));
                begun.cut = begun.cut.max(open.then_some(form.signs.len()));
                begun.shares_before |= form.shares_before;
            }
            Match::Cut(count) => begun.cut = begun.cut.max(Some(count)),
            Match::No => {}
        }
    }
}

/// Where the rest of a form ends, of `least` signs or more, that `text` begins with.
pub(crate) fn rest(text: &str, forms: &Forms, least: usize) -> Option<usize> {
    /// What a cut may leave of an escaped sign, in bytes.
    const TORN_MAX: usize = 11;
    let mut end = None;
    for form in forms.values().flatten() {
        for from in 1..=form.signs.len().saturating_sub(least) {
            let ways = [(Escapes::None, 0), (Escapes::Url, TORN_MAX), (Escapes::Json, TORN_MAX)];
            for (escapes, at) in
                ways.into_iter().flat_map(|(way, most)| (0..=most).map(move |at| (way, at)))
            {
                end = end.max(match at_place(text, at, form, from, escapes) {
                    Match::Whole(to, _) => Some(to),
                    Match::Cut(count) => (count - from >= least).then_some(text.len()),
                    Match::No => None,
                });
            }
        }
    }
    end
}

/// Compares `form`, from its sign `from` on, with what stands at `at`.
fn at_place(text: &str, at: usize, form: &Form, from: usize, escapes: Escapes) -> Match {
    let (mut place, mut count) = (at, from);
    while let Some(want) = form.signs.get(count) {
        let rest = text.get(place..).unwrap_or_default();
        match unit(rest, escapes) {
            None | Some(Unit::Cut) => return Match::Cut(count),
            Some(Unit::Sign(sign, len)) => {
                if shows(sign) {
                    if sign != *want {
                        return Match::No;
                    }
                    count += 1;
                }
                place += len;
            }
        }
    }
    if form.shares_after { filled_up(text, place, escapes) } else { Match::Whole(place, false) }
}

/// A form that ends at `end`, with the sign that it shares with what follows, and with those that fill the run up.
fn filled_up(text: &str, mut end: usize, escapes: Escapes) -> Match {
    let (mut place, mut shared, mut fills) = (end, false, 0);
    loop {
        match unit(text.get(place..).unwrap_or_default(), escapes) {
            None | Some(Unit::Cut) => return Match::Whole(end, fills < FILLS_MAX),
            Some(Unit::Sign(sign, len)) => {
                place += len;
                match sign {
                    sign if !shows(sign) => continue,
                    sign if !shared && is_base64(sign) => shared = true,
                    '=' if shared && fills < FILLS_MAX => fills += 1,
                    _other => return Match::Whole(end, false),
                }
                end = place;
            }
        }
    }
}

/// The first sign of `rest`; nothing at its end.
fn unit(rest: &str, escapes: Escapes) -> Option<Unit> {
    let c = rest.chars().next()?;
    let sign = match (escapes, c) {
        (Escapes::Url, '%') => of_url(rest),
        (Escapes::Json, '\\') => of_json(rest),
        (Escapes::None | Escapes::Url | Escapes::Json, _) => None,
    };
    Some(sign.unwrap_or(Unit::Sign(c, c.len_utf8())))
}

/// A sign as `%C3%A9`; nothing if it is none after all.
fn of_url(rest: &str) -> Option<Unit> {
    let mut bytes = Vec::new();
    let mut tail = rest;
    // A sign takes four bytes at most.
    while bytes.len() < 4 {
        let Some(after) = tail.strip_prefix('%') else {
            return (tail.is_empty() && !bytes.is_empty()).then_some(Unit::Cut);
        };
        let Some(digits) = after.get(..2) else {
            let begun = after.chars().all(|c| c.is_ascii_hexdigit());
            return begun.then_some(Unit::Cut);
        };
        bytes.push(hex(digits).and_then(|n| u8::try_from(n).ok())?);
        tail = after.get(2..).unwrap_or_default();
        match std::str::from_utf8(&bytes) {
            Ok(text) => return Some(Unit::Sign(text.chars().next()?, rest.len() - tail.len())),
            Err(error) if error.error_len().is_some() => return None,
            Err(_needs_more) => {}
        }
    }
    None
}

/// A sign as `\n` or `\u00e9`; nothing if it is none after all.
fn of_json(rest: &str) -> Option<Unit> {
    let Some(kind) = rest.chars().nth(1) else { return Some(Unit::Cut) };
    match kind {
        '"' | '\\' | '/' => return Some(Unit::Sign(kind, 2)),
        'n' | 'r' | 't' | 'b' | 'f' => return Some(Unit::Sign(' ', 2)),
        'u' => {}
        _ => return None,
    }
    let four = |rest: &str| match rest.get(..4) {
        Some(digits) => hex(digits).map(Some),
        None => rest.chars().all(|c| c.is_ascii_hexdigit()).then_some(None),
    };
    let Some(high) = four(rest.get(2..)?)? else { return Some(Unit::Cut) };
    if let Some(sign) = char::from_u32(high) {
        return Some(Unit::Sign(sign, 6));
    }
    // The first half of a pair.
    let after = rest.get(6..)?;
    let Some(second) = after.strip_prefix("\\u") else {
        return "\\u".starts_with(after).then_some(Unit::Cut);
    };
    let Some(low) = four(second)? else { return Some(Unit::Cut) };
    let pair = [u16::try_from(high).ok()?, u16::try_from(low).ok()?];
    let sign = char::decode_utf16(pair).next()?.ok()?;
    Some(Unit::Sign(sign, 12))
}

fn hex(digits: &str) -> Option<u32> {
    let all = digits.bytes().all(|b| b.is_ascii_hexdigit());
    u32::from_str_radix(digits, 16).ok().filter(|_| all)
}
