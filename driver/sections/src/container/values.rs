//! Reads the kinds of value that container and network keys share.

use std::{net::IpAddr, ops::Range};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::{self, At, Section},
};
use toml::{Spanned, de::DeValue};

/// The most entries of one list or table.
const ENTRIES_MAX: usize = 256;
/// The length limit of a name in DNS.
const HOST_NAME_MAX: usize = 253;

pub(crate) type Value<'d> = &'d Spanned<DeValue<'d>>;

pub(crate) fn report(span: Range<usize>, message: &str, hint: &str, out: &mut Report) {
    out.push(Diagnostic::new(span, message).hint(hint));
}

/// Reads `true` or `false`, also in quotes, as a variable gives them.
pub(crate) fn flag(section: &Section<'_>, key: &str, out: &mut Report) -> Option<bool> {
    let value = section.raw(key)?;
    let flag = as_flag(value);
    if flag.is_none() {
        out.push(reader::wrong_type(value, "true or false"));
    }
    flag
}

pub(super) fn as_flag(value: Value<'_>) -> Option<bool> {
    value.get_ref().as_bool().or_else(|| value.get_ref().as_str()?.parse().ok())
}

/// The items of a list. A single value counts as a list of one.
pub fn items<'d>(section: &Section<'d>, key: &str, out: &mut Report) -> Vec<Value<'d>> {
    let Some(value) = section.raw(key) else { return Vec::new() };
    let DeValue::Array(items) = value.get_ref() else { return vec![value] };
    limited(items.iter().collect(), key, value.span(), out)
}

/// The entries of a table with any keys.
pub(super) fn entries<'d>(
    section: &Section<'d>,
    key: &str,
    out: &mut Report,
) -> Vec<(At<&'d str>, Value<'d>)> {
    let table = section.sub_free(key, &format!("for `{key}`"), out);
    limited(table.entries().collect(), key, table.span, out)
}

fn limited<T>(all: Vec<T>, key: &str, span: Range<usize>, out: &mut Report) -> Vec<T> {
    if all.len() <= ENTRIES_MAX {
        return all;
    }
    let message = format!("`{key}` has too many entries: {}", all.len());
    report(span, &message, &format!("at most {ENTRIES_MAX} are allowed"), out);
    Vec::new()
}

/// A format of string values.
#[derive(Clone, Copy)]
pub(crate) struct Format {
    /// Returns the value to store, or `None` if the text is invalid.
    pub(crate) parse: fn(&str) -> Option<String>,
    /// Follows "use" in the hint.
    pub(crate) expected: &'static str,
}

impl Format {
    /// Reads a string or an integer.
    pub(crate) fn read(self, value: Value<'_>, key: &str, out: &mut Report) -> Option<String> {
        let text = if let DeValue::Integer(number) = value.get_ref() {
            number.to_string()
        } else {
            reader::text(value, "a string", out)?.value.to_owned()
        };
        let is_plain = !text.is_empty() && !text.contains(char::is_control);
        let parsed = (self.parse)(&text).filter(|_| is_plain);
        if parsed.is_none() {
            let message = format!("invalid value for `{key}`");
            report(value.span(), &message, &format!("use {}", self.expected), out);
        }
        parsed
    }

    pub(crate) fn one(self, section: &Section<'_>, key: &str, out: &mut Report) -> Option<String> {
        self.read(section.raw(key)?, key, out)
    }

    pub(crate) fn list(self, section: &Section<'_>, key: &str, out: &mut Report) -> Vec<String> {
        items(section, key, out).into_iter().filter_map(|item| self.read(item, key, out)).collect()
    }
}

/// Accepts letters, digits, dots, hyphens and underscores.
pub(crate) fn name(text: &str) -> Option<String> {
    let legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let starts_well = text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');
    (starts_well && text.len() <= HOST_NAME_MAX && text.chars().all(legal)).then(|| text.into())
}

pub(crate) const ADDRESS: Format = Format {
    parse: |text| Some(text.parse::<IpAddr>().ok()?.to_string()),
    expected: "an IP address, such as \"172.28.0.5\"",
};

/// Accepts an absolute path other than `/`, and removes its redundant slashes and dots.
pub(super) fn path(text: &str) -> Option<String> {
    let parts = text.strip_prefix('/')?.split('/').filter(|part| !matches!(*part, "" | "."));
    let parts: Vec<_> = parts.collect();
    let is_valid = !parts.is_empty() && !parts.contains(&"..") && !text.contains(char::is_control);
    is_valid.then(|| format!("/{}", parts.join("/")))
}
