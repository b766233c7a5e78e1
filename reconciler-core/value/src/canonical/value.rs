//! A JSON value as a tree, and its canonical text.

use alloc::{
    borrow::ToOwned,
    collections::BTreeMap,
    string::{String, ToString},
    vec::Vec,
};
use core::cmp::Ordering;

use crate::{
    redact::{MARK, Redacted, is_secret_key, is_secret_option},
    util::tree::CollectTree as _,
};

/// A JSON value with exactly one text form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Canon {
    /// `null`.
    Null,
    /// A boolean.
    Bool(bool),
    /// A string.
    Text(String),
    /// An array.
    List(Vec<Canon>),
    /// An object.
    Object(BTreeMap<Key, Canon>),
}

/// The name of an object member. Keys are ordered by UTF-16 code units, as RFC 8785 requires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key(pub(super) String);

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.encode_utf16().cmp(other.0.encode_utf16())
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Canon {
    /// A string.
    pub fn text(text: &str) -> Self {
        Self::Text(text.to_owned())
    }

    /// The `Display` text of a value, as a string.
    pub fn show(value: impl core::fmt::Display) -> Self {
        Self::Text(value.to_string())
    }

    /// A number, written as a decimal string.
    pub fn num(number: u64) -> Self {
        Self::Text(number.to_string())
    }

    /// A list.
    pub fn list(items: impl IntoIterator<Item = Self>) -> Self {
        Self::List(items.into_iter().collect())
    }

    /// An object.
    pub fn object<'a>(members: impl IntoIterator<Item = (&'a str, Self)>) -> Self {
        Self::Object(members.into_iter().map(|(k, v)| (Key(k.to_owned()), v)).collect_tree())
    }

    /// An object of strings.
    pub fn text_map(map: &BTreeMap<String, String>) -> Self {
        Self::object(map.iter().map(|(k, v)| (k.as_str(), Self::text(v))))
    }

    /// Returns the canonical text.
    pub fn write(&self) -> String {
        let mut out = String::new();
        self.push(&mut out);
        out
    }

    /// Returns a copy with every string redacted, and the values of secret keys and options hidden.
    #[must_use]
    pub fn redacted(&self) -> Self {
        match self {
            Self::Null | Self::Bool(_) => self.clone(),
            Self::Text(text) => Self::text(Redacted::new(text).as_str()),
            Self::List(items) => {
                let mut announced = false;
                let items = items.iter().map(|item| {
                    let hidden = core::mem::replace(&mut announced, item.announces_a_secret());
                    if hidden { Self::text(MARK) } else { item.redacted() }
                });
                Self::List(items.collect())
            }
            Self::Object(members) => {
                let members = members.iter().map(|(name, value)| {
                    // An image such as `auth:1.2` is a name, not a key with its value.
                    if name.0 == "image"
                        && matches!(value, Self::Text(text) if !text.contains("://"))
                    {
                        return (name.clone(), value.clone());
                    }
                    let hidden = is_secret_key(&name.0) && matches!(value, Self::Text(_));
                    (name.clone(), if hidden { Self::text(MARK) } else { value.redacted() })
                });
                Self::Object(members.collect_tree())
            }
        }
    }

    /// Whether this is a command-line option that is followed by a secret value.
    fn announces_a_secret(&self) -> bool {
        matches!(self, Self::Text(text) if is_secret_option(text))
    }

    pub(super) fn push(&self, out: &mut String) {
        match self {
            Self::Null => out.push_str("null"),
            Self::Bool(true) => out.push_str("true"),
            Self::Bool(false) => out.push_str("false"),
            Self::Text(text) => push_text(out, text),
            Self::List(items) => {
                out.push('[');
                for (n, item) in items.iter().enumerate() {
                    if n > 0 {
                        out.push(',');
                    }
                    item.push(out);
                }
                out.push(']');
            }
            Self::Object(members) => {
                out.push('{');
                for (n, (key, value)) in members.iter().enumerate() {
                    if n > 0 {
                        out.push(',');
                    }
                    push_text(out, &key.0);
                    out.push(':');
                    value.push(out);
                }
                out.push('}');
            }
        }
    }
}

/// Writes a quoted string with only the necessary escapes.
pub(super) fn push_text(out: &mut String, text: &str) {
    out.push('"');
    push_escaped(out, text);
    out.push('"');
}

fn push_escaped(out: &mut String, text: &str) {
    // A fold has no early exit, so the compiler can vectorise it.
    let special = |b: u8| u32::from(b < 0x20) | u32::from(b == b'"') | u32::from(b == b'\\');
    if text.bytes().fold(0, |found, b| found | special(b)) == 0 {
        return out.push_str(text);
    }
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\u{8}' => out.push_str("\\b"),
            '\t' => out.push_str("\\t"),
            '\n' => out.push_str("\\n"),
            '\u{c}' => out.push_str("\\f"),
            '\r' => out.push_str("\\r"),
            c if u32::from(c) < 0x20 => {
                out.push_str("\\u");
                let digit = |shift: u32| char::from_digit((u32::from(c) >> shift) & 0xf, 16);
                out.extend([12, 8, 4, 0].into_iter().filter_map(digit));
            }
            c => out.push(c),
        }
    }
}
