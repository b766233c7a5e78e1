//! Sanitises free text before it is stored or shown.

use alloc::{borrow::Cow, format, string::String, sync::Arc};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::limits;
pub use crate::util::excerpt::excerpt;

/// The text that replaces a secret.
pub const MARK: &str = "[redacted]";

/// The word before each line of quoted output. Sanitised text is one line, and front ends that have
/// room break it here.
#[doc(hidden)]
pub const LINE_BREAK: &str = "\u{21b5}";

/// Brackets around an identifier that looks like a credential; see [`identifier`].
const VERBATIM: [char; 2] = ['\u{27ea}', '\u{27eb}'];

/// A longer word cannot introduce a secret, so it may be cut in the middle.
const LONG_WORD: usize = 128;

/// Punctuation that may precede a word.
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

/// Sanitised text that is safe to store and show. Cloning shares it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
// The empty text is `None`, so that successful steps need no reference counting.
pub struct Redacted(Option<Arc<str>>);

/// What the scanner expects next.
#[derive(Clone, Copy)]
enum Next {
    /// Ordinary words.
    Free,
    /// An assignment sign for the preceding secret key, or ordinary words.
    Sign,
    /// The word after `Basic` or `Bearer`: credentials, unless the text only names the scheme.
    Credentials,
    /// The word after `KEY:`: its value, unless that is an error about a file or program `KEY`.
    SecretOrError,
    /// The value of a secret key.
    Secret,
    /// The rest of a quoted value, up to `mark`. `escaped` is set if the enclosing text is itself
    /// quoted.
    Quoted { mark: char, escaped: bool },
}

impl Redacted {
    /// Sanitises `text`.
    pub fn new(text: &str) -> Self {
        // Invisible characters are removed first, so that they cannot disguise a key.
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

/// The mark that ends any output that `text` quotes, before a semicolon and more of the message.
#[doc(hidden)]
pub fn end_of_quote(text: &str) -> &'static str {
    if text.contains(LINE_BREAK) { " \u{21b5}" } else { "" }
}

/// Prepares a lease id for use in free text, so that redaction leaves it whole.
///
/// Most ids are returned as they are. One that looks like a credential, such as
/// `arn:aws:secretsmanager:vm-1`, is put in double angle brackets.
#[doc(hidden)]
pub fn identifier(id: &str) -> String {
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

/// Whether the name of a key suggests that its value is a secret.
pub fn is_secret_key(key: &str) -> bool {
    // This runs for every word of every message. Checking one letter rules out most positions.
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

/// Whether a key names a secret itself (`api_token`), and not something about one (`token_ttl`,
/// `max_tokens`).
pub fn ends_as_secret(key: &str) -> bool {
    let key = key.to_ascii_lowercase().replace('-', "_");
    SECRET_ENDS.iter().any(|end| key.ends_with(end))
}

/// Sanitises one line of a workload's output for display.
///
/// Values are redacted only if the line clearly names a secret or has credentials in a URL. The
/// line is not stored, so its length and tabs are kept.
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

/// Sanitises the arguments of a command for display, hiding the value after a secret option.
pub fn arguments<'a>(all: impl IntoIterator<Item = &'a str>) -> impl Iterator<Item = String> {
    let mut announced = false;
    all.into_iter().map(move |one| {
        let hidden = core::mem::replace(&mut announced, is_secret_option(one));
        Redacted::new(if hidden { MARK } else { one }).as_str().into()
    })
}

/// Whether a command-line option is followed by a secret value.
pub(crate) fn is_secret_option(text: &str) -> bool {
    text.starts_with('-') && !text.contains(['=', ':', ' ']) && is_secret_key(text)
}

/// Whether a character is visible: neither white space nor an invisible control.
pub fn shows(c: char) -> bool {
    plain(c).is_some_and(|c| c != ' ')
}

/// Maps white space to a space, and drops control characters, invisible ones and direction marks.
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

/// A quick filter: `false` if the word can neither contain nor introduce a secret, as is true of
/// most.
fn may_announce(word: &str) -> bool {
    let bare = word.trim_start_matches(OPENERS);
    let gives = word.starts_with('>') || word.bytes().any(|byte| matches!(byte, b'=' | b':'));
    gives || bare.starts_with("--") || is_scheme(bare)
}

/// Writes one word with its secrets redacted, and returns what is expected next.
fn push_word(out: &mut String, word: &str, mut next: Next) -> Next {
    // A secret may be on the line after its key.
    if word == LINE_BREAK {
        out.push_str(word);
        return next;
    }
    let mut rest = word;
    while !rest.is_empty() {
        (rest, next) = match next {
            Next::Free => push_free(out, rest),
            Next::Sign => push_sign(out, rest),
            Next::Credentials if names_scheme(rest) => push_free(out, rest),
            Next::SecretOrError if begins_error(rest) => push_free(out, rest),
            Next::Credentials | Next::SecretOrError | Next::Secret => push_announced(out, rest),
            Next::Quoted { mark, escaped } => match closing(rest, mark, escaped) {
                Some(end) => (rest.get(end..).unwrap_or_default(), Next::Free),
                None => ("", next),
            },
        };
    }
    next
}

/// Writes an ordinary word up to its first secret.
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
        key.take(1).any(|key| is_secret_key(key) && !(*end == word.len() && labels_error(word)))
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
            let is_label = end == word.len() && word.ends_with(':');
            let next = if is_label { Next::SecretOrError } else { Next::Secret };
            (word.get(end..).unwrap_or_default(), next)
        }
        (_, None) => {
            out.push_str(word);
            whole(if is_secret_key(bare) { Next::Sign } else { Next::Free })
        }
    }
}

/// Writes an assignment sign that is separated from its key.
fn push_sign<'a>(out: &mut String, word: &'a str) -> (&'a str, Next) {
    let value = word.trim_start_matches(['=', ':', '>']);
    let sign = word.len().saturating_sub(value.len());
    if sign == 0 {
        return (word, Next::Free);
    }
    out.push_str(word.get(..sign).unwrap_or_default());
    (value, Next::Secret)
}

/// Writes the mark in place of a secret value.
fn push_announced<'a>(out: &mut String, word: &'a str) -> (&'a str, Next) {
    if is_scheme(word) {
        out.push_str(word);
        return ("", Next::Secret);
    }
    if word.strip_suffix('~').is_some_and(|cut| MARK.starts_with(cut)) {
        // A mark that truncation cut short is kept as it is.
        out.push_str(word);
        return ("", Next::Free);
    }
    if word == "{" || is_reference(word) || reads_variable(word) {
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

/// Whether a word is a quoted reference to a secret, such as `"file:db.key"` in a hint.
fn is_reference(word: &str) -> bool {
    let quoted = word.trim_end_matches(['`', ',']).strip_suffix('"');
    let name = quoted.and_then(|it| it.strip_prefix("\"file:").or(it.strip_prefix("\"env:")));
    name.is_some_and(|it| it.chars().all(|c| c.is_ascii_alphabetic() || "._/".contains(c)))
}

/// Whether a word is code that only reads a variable, as the line of a traceback that lacks it.
fn reads_variable(word: &str) -> bool {
    const READERS: [&str; 6] =
        ["os.environ[", "os.environ.get(", "os.getenv(", "ENV[", "ENV.fetch(", "env("];
    let name = READERS.iter().find_map(|reader| word.strip_prefix(reader));
    let name = name.and_then(|it| it.trim_end_matches([',', ';']).strip_suffix([']', ')']));
    let name = name.and_then(|it| it.strip_prefix(['"', '\''])?.strip_suffix(['"', '\'']));
    name.is_some_and(|it| it.chars().all(|c| c.is_ascii_uppercase() || c == '_'))
}

/// The offset after the quote that closes a value.
fn closing(text: &str, mark: char, escaped: bool) -> Option<usize> {
    let closes =
        |at: usize| escaped || !text.get(..at).is_some_and(|before| before.ends_with('\\'));
    text.match_indices(mark).map(|(at, _)| at).find(|at| closes(*at)).map(|at| at.saturating_add(1))
}

/// Whether the word after `Basic` or `Bearer` is prose, as in "Basic Authentication".
fn names_scheme(word: &str) -> bool {
    let word = word.trim_end_matches(['.', ',', ';', ':', ')', '"', '\'']);
    ["auth", "authentication", "authorization"].iter().any(|it| word.eq_ignore_ascii_case(it))
}

/// Whether a word begins a usual error message, as in `cat: token: No such file or directory`.
fn begins_error(word: &str) -> bool {
    const WORDS: &str = "can't cannot command connection could denied does error expired failed \
                         invalid is locked missing no not operation permission unable unknown";
    let word = word.trim_end_matches(['.', ',', ';', ':', ')', '"']);
    WORDS.split(' ').any(|it| word.eq_ignore_ascii_case(it))
}

/// Whether a word such as `auth_error:` introduces a message, although it looks like a secret key.
fn labels_error(word: &str) -> bool {
    let ends = ["error:", "exception:", "failed:", "failure:", "unauthorized:", "unauthenticated:"];
    let word = word.to_ascii_lowercase();
    ends.iter().any(|end| word.ends_with(end))
}

/// Whether the word introduces credentials in an HTTP header.
fn is_scheme(word: &str) -> bool {
    ["bearer", "basic"].iter().any(|scheme| word.eq_ignore_ascii_case(scheme))
}

fn bounded(text: Cow<'_, str>) -> Arc<str> {
    if text.len() <= limits::TEXT_LEN_MAX {
        return text.into();
    }
    let mut text = text.into_owned();
    // The truncation mark counts too, so that stored text is never truncated again.
    let mut end = limits::TEXT_LEN_MAX.saturating_sub(2);
    while !text.is_char_boundary(end) {
        end = end.saturating_sub(1);
    }
    text.truncate(end);
    // Only long words are cut, because half a word could look like a secret key.
    if let Some(at) = text.rfind(' ').filter(|at| end.saturating_sub(*at) <= LONG_WORD) {
        text.truncate(at.saturating_add(1));
    }
    text.push('~');
    text.into()
}

impl<'de> Deserialize<'de> for Redacted {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Stored text was redacted before. Doing it again keeps a hand-edited row harmless.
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
