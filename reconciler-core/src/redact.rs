//! The one gate that free text passes before it is kept or shown.
//!
//! `Redacted` can only be made here: control characters and direction marks go, values of keys that name a
//! secret, credentials of headers and of addresses are replaced, and the length is bounded. Cleaning twice is
//! cleaning once, so a stored text reads back as it was. Known secret values are taken out by the
//! caller that resolved them, before the text comes here.

use alloc::{borrow::Cow, format, string::String, sync::Arc};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::limits;
pub use crate::util::excerpt::excerpt;

/// Stands where a secret stood.
pub const MARK: &str = "[redacted]";

/// Brackets around an identifier that looks like a credential; see [`identifier`].
const VERBATIM: [char; 2] = ['\u{27ea}', '\u{27eb}'];

/// Words longer than this are no words that announce anything.
const LONG_WORD: usize = 128;

/// What may stand before a word without being a part of it.
const OPENERS: [char; 5] = ['"', '\'', '(', '[', '{'];

const SECRET_PARTS: [&str; 8] =
    ["token", "pass", "secret", "credential", "auth", "apikey", "accesskey", "privatekey"];

const SECRET_ENDS: [&str; 14] = [
    "token",
    "password",
    "passwd",
    "passphrase",
    "_pass",
    "secret",
    "credential",
    "authorization",
    "bearer",
    "_key",
    "apikey",
    "accesskey",
    "privatekey",
    "secretkey",
];

/// Free text that may be stored and shown. Cloning shares it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
// The empty text, which every step that succeeds has, is none: it takes no count of references.
pub struct Redacted(Option<Arc<str>>);

/// What the words to come are.
#[derive(Clone, Copy)]
enum Next {
    /// Words like any other.
    Free,
    /// A sign that gives a value to the key before it, or words like any other.
    Sign,
    /// The word after `Basic` or `Bearer`: credentials, unless the text only names the scheme.
    Credentials,
    /// The value that a key announced.
    Secret,
    /// The rest of a quoted value, up to this mark; `escaped` if the text around it is quoted itself.
    Quoted { mark: char, escaped: bool },
}

impl Redacted {
    /// Cleans `text`.
    pub fn new(text: &str) -> Self {
        // Signs that nobody sees go first, so that none of them can hide a key.
        let plain = if text.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
            Cow::Borrowed(text)
        } else {
            Cow::Owned(text.chars().filter_map(plain).collect())
        };
        if !plain.split_ascii_whitespace().any(may_announce) {
            return Self::of_clean(plain);
        }
        let mut out = String::with_capacity(plain.len().min(limits::TEXT_LEN_MAX));
        let mut next = Next::Free;
        for (n, word) in plain.split(' ').enumerate() {
            if n > 0 {
                out.push(' ');
            }
            next = push_word(&mut out, word, next);
        }
        Self::of_clean(out.into())
    }

    fn of_clean(text: Cow<'_, str>) -> Self {
        Self(Some(bounded(text)).filter(|text| !text.is_empty()))
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        self.0.as_deref().unwrap_or_default()
    }
}

/// Prepares a lease id for use in free text, so that redaction leaves it whole.
///
/// Most ids are returned as they are. One that looks like a credential, such as `arn:aws:secretsmanager:vm-1`, is put in
/// double angle brackets.
pub(crate) fn identifier(id: &str) -> String {
    let in_text = format!("{id} x");
    if Redacted::new(&in_text).as_str() == in_text {
        return id.into();
    }
    let [open, close] = VERBATIM;
    format!("{open}{id}{close}")
}

/// Removes the brackets that protect an identifier in free text.
pub fn without_brackets(word: &str) -> &str {
    let [open, close] = VERBATIM;
    word.strip_prefix(open).and_then(|rest| rest.strip_suffix(close)).unwrap_or(word)
}

/// True if a key by its name holds a secret.
pub fn is_secret_key(key: &str) -> bool {
    // Every word of every message is asked this: one look at a letter settles nearly all places of it.
    let rests = (0..key.len()).filter_map(|at| key.as_bytes().get(at..));
    let mut begins = rests.filter(|rest| {
        rest.first().is_some_and(|c| matches!(c | 0x20, b't' | b'p' | b's' | b'c' | b'a'))
    });
    let is_part = |rest: &[u8], part: &str| {
        rest.get(..part.len()).is_some_and(|begin| begin.eq_ignore_ascii_case(part.as_bytes()))
    };
    begins.any(|rest| SECRET_PARTS.iter().any(|part| is_part(rest, part)))
        || key
            .split(|c: char| !c.is_ascii_alphanumeric())
            .any(|part| ["key", "keys"].iter().any(|key| part.eq_ignore_ascii_case(key)))
}

/// True if a key names a secret itself (`api_token`), and not something about one (`token_ttl`, `max_tokens`).
pub fn ends_as_secret(key: &str) -> bool {
    let key = key.to_ascii_lowercase().replace('-', "_");
    SECRET_ENDS.iter().any(|end| key.ends_with(end))
}

/// One line of a workload's output, which people read for its own sake: it is cleaned by the same rule if it names a
/// secret outright. It is not kept, so its length and its tabs stay.
pub fn output_line(text: &str) -> String {
    let seen: String =
        text.chars().filter_map(|c| if c == '\t' { Some(c) } else { plain(c) }).collect();
    let mut names = seen.split(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '_' | '-'));
    let has_account = seen.contains("://") && seen.contains('@');
    if !has_account && !names.any(ends_as_secret) {
        return seen;
    }
    let (mut out, mut next) = (String::with_capacity(seen.len()), Next::Free);
    for piece in seen.split_inclusive([' ', '\t']) {
        let word = piece.trim_end_matches([' ', '\t']);
        next = push_word(&mut out, word, next);
        out.push_str(piece.get(word.len()..).unwrap_or_default());
    }
    out
}

/// The arguments of a command as they may be shown: one may announce that the next is a secret.
pub fn arguments<'a>(all: impl IntoIterator<Item = &'a str>) -> impl Iterator<Item = String> {
    let mut announced = false;
    all.into_iter().map(move |one| {
        let hidden = core::mem::replace(&mut announced, is_secret_option(one));
        Redacted::new(if hidden { MARK } else { one }).as_str().into()
    })
}

/// True for an option of a command whose value, which comes next, is a secret.
pub(crate) fn is_secret_option(text: &str) -> bool {
    text.starts_with('-') && !text.contains(['=', ':', ' ']) && is_secret_key(text)
}

/// True for what is there to be read: neither white space nor a sign that nobody sees.
pub fn shows(c: char) -> bool {
    plain(c).is_some_and(|c| c != ' ')
}

/// A space for white space, nothing for what moves a cursor, colours a terminal or turns the reading direction.
fn plain(c: char) -> Option<char> {
    let unseen = matches!(
        c,
        '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'
            | '\u{2060}'..='\u{2069}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}'
    );
    if c.is_whitespace() {
        return Some(' ');
    }
    (!c.is_control() && !unseen).then_some(c)
}

/// False for a word that neither holds a secret nor says that one follows, whatever stands before it; most texts have no
/// other.
fn may_announce(word: &str) -> bool {
    let bare = word.trim_start_matches(OPENERS);
    let gives = word.starts_with('>') || word.bytes().any(|byte| matches!(byte, b'=' | b':'));
    gives || bare.starts_with("--") || is_scheme(bare)
}

/// Writes one word without its secrets; says what the next one is.
fn push_word(out: &mut String, word: &str, mut next: Next) -> Next {
    let mut rest = word;
    while !rest.is_empty() {
        (rest, next) = match next {
            Next::Free => push_free(out, rest),
            Next::Sign => push_sign(out, rest),
            Next::Credentials if ["auth", "authentication"].contains(&rest) => push_free(out, rest),
            Next::Credentials | Next::Secret => push_announced(out, rest),
            Next::Quoted { mark, escaped } => match closing(rest, mark, escaped) {
                Some(end) => (rest.get(end..).unwrap_or_default(), Next::Free),
                None => ("", next),
            },
        };
    }
    next
}

/// Writes the part of a free word up to its first secret.
fn push_free<'a>(out: &mut String, word: &'a str) -> (&'a str, Next) {
    let bare = word.trim_start_matches(OPENERS);
    let whole = |next| ("", next);
    let unpunctuated = word.trim_end_matches([',', ';']);
    if without_brackets(unpunctuated).len() < unpunctuated.len() {
        out.push_str(word);
        return whole(Next::Free);
    }
    if is_scheme(bare)
        || (bare.starts_with("--") && !bare.contains(['=', ':']) && is_secret_key(bare))
    {
        out.push_str(word);
        return whole(if is_scheme(bare) { Next::Credentials } else { Next::Secret });
    }
    let account = word.find("://").map(|at| at.saturating_add(3)).and_then(|from| {
        let host = word.get(from..)?.split('/').next()?;
        Some((from, from.saturating_add(host.rfind('@')?)))
    });
    let key = word.match_indices(['=', ':']).map(|(at, _)| at.saturating_add(1)).find(|end| {
        let before = word.get(..end.saturating_sub(1)).unwrap_or_default();
        let before = before.trim_end_matches(['"', '\'', '\\']);
        let key =
            before.rsplit(|c: char| !(c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.')));
        key.take(1).any(is_secret_key)
    });
    match (account, key) {
        (Some((from, to)), key) if key.is_none_or(|end| from < end) => {
            out.push_str(word.get(..from).unwrap_or_default());
            out.push_str(MARK);
            out.push('@');
            (word.get(to.saturating_add(1)..).unwrap_or_default(), Next::Free)
        }
        (_, Some(end)) => {
            out.push_str(word.get(..end).unwrap_or_default());
            (word.get(end..).unwrap_or_default(), Next::Secret)
        }
        (_, None) => {
            out.push_str(word);
            whole(if is_secret_key(bare) { Next::Sign } else { Next::Free })
        }
    }
}

/// Writes a sign that stands by itself behind a key.
fn push_sign<'a>(out: &mut String, word: &'a str) -> (&'a str, Next) {
    let value = word.trim_start_matches(['=', ':', '>']);
    let sign = word.len().saturating_sub(value.len());
    if sign == 0 {
        return (word, Next::Free);
    }
    out.push_str(word.get(..sign).unwrap_or_default());
    (value, Next::Secret)
}

/// Writes the mark for a value that was announced, up to its end.
fn push_announced<'a>(out: &mut String, word: &'a str) -> (&'a str, Next) {
    if is_scheme(word) {
        out.push_str(word);
        return ("", Next::Secret);
    }
    if word.strip_suffix('~').is_some_and(|cut| MARK.starts_with(cut)) {
        // A mark that the bound cut short stays as it is.
        out.push_str(word);
        return ("", Next::Free);
    }
    out.push_str(MARK);
    if let Some(rest) = word.strip_prefix(MARK) {
        return (rest, Next::Free);
    }
    let opening = word.trim_start_matches('\\');
    let escaped = opening.len() < word.len();
    match opening.chars().next().filter(|c| matches!(c, '"' | '\'')) {
        Some(mark) => (opening.get(1..).unwrap_or_default(), Next::Quoted { mark, escaped }),
        None => ("", Next::Free),
    }
}

/// The place behind the mark that closes a quoted value.
fn closing(text: &str, mark: char, escaped: bool) -> Option<usize> {
    let closes =
        |at: usize| escaped || !text.get(..at).is_some_and(|before| before.ends_with('\\'));
    text.match_indices(mark).map(|(at, _)| at).find(|at| closes(*at)).map(|at| at.saturating_add(1))
}

/// True for the words that announce credentials in a header.
fn is_scheme(word: &str) -> bool {
    ["bearer", "basic"].iter().any(|scheme| word.eq_ignore_ascii_case(scheme))
}

fn bounded(text: Cow<'_, str>) -> Arc<str> {
    if text.len() <= limits::TEXT_LEN_MAX {
        return text.into();
    }
    let mut text = text.into_owned();
    // The mark of the cut counts as well, so that a stored text is never cut again.
    let mut end = limits::TEXT_LEN_MAX.saturating_sub(2);
    while !text.is_char_boundary(end) {
        end = end.saturating_sub(1);
    }
    text.truncate(end);
    // A word is cut only if it is long: half a word could announce what the whole one does not.
    if let Some(at) = text.rfind(' ').filter(|at| end.saturating_sub(*at) <= LONG_WORD) {
        text.truncate(at.saturating_add(1));
    }
    text.push('~');
    text.into()
}

impl<'de> Deserialize<'de> for Redacted {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Stored text passed this gate once; passing it again keeps a hand-edited row harmless.
        Ok(Self::new(&String::deserialize(deserializer)?))
    }
}

impl Serialize for Redacted {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl fmt::Display for Redacted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl From<&str> for Redacted {
    fn from(text: &str) -> Self {
        Self::new(text)
    }
}

impl From<String> for Redacted {
    fn from(text: String) -> Self {
        Self::new(&text)
    }
}
