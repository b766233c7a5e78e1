//! Typed access to a TOML table. A wrong type or an unknown key adds a diagnostic, and reading
//! continues.
//!
//! A missing table reads as an empty one, so the defaults of its keys apply.

use std::ops::Range;

use reconciler_core::time::Millis;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::quantity::{self, BadQuantity};
use crate::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys::{self, TableSchema},
};

/// A value with its location in the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct At<T> {
    pub value: T,
    pub span: Range<usize>,
}

/// A table of the config file.
#[derive(Clone, Debug)]
pub struct Section<'d> {
    table: Option<&'d DeTable<'d>>,
    at_top: bool,
    /// The location of the table, or of its parent if the table is missing.
    pub span: Range<usize>,
}

impl<'d> Section<'d> {
    /// Opens `value` as a table and reports keys that `schema` does not allow.
    pub fn open(value: &'d Spanned<DeValue<'d>>, schema: &TableSchema, out: &mut Report) -> Self {
        let section = Self::free(value, &format!("for {}", schema.what), out);
        section.check_keys(schema, out);
        section
    }

    /// Opens `value` as a table that allows any key.
    pub fn free(value: &'d Spanned<DeValue<'d>>, what: &str, out: &mut Report) -> Self {
        let table = value.get_ref().as_table();
        if table.is_none() {
            out.push(wrong_type(value, &format!("a table {what}")));
        }
        Self { table, at_top: false, span: value.span() }
    }

    /// Opens the top-level table.
    pub fn root(table: &'d DeTable<'d>, out: &mut Report) -> Self {
        let section = Self { table: Some(table), at_top: true, span: 0..0 };
        section.check_keys(&keys::ROOT, out);
        section
    }

    fn check_keys(&self, schema: &TableSchema, out: &mut Report) {
        for (key, _) in self.entries() {
            if !schema.allows(key.value) {
                let message = format!("unknown key `{}`", key.value);
                let label = format!("not allowed in {}", schema.what);
                let hint = keys::advice(schema, key.value);
                let unknown = Diagnostic::new(key.span, message).label(label).hint(hint);
                // After a broken table header, a group's keys appear to be top-level keys.
                out.push(if self.at_top { unknown.doubtful() } else { unknown });
            }
        }
    }

    pub fn entries(
        &self,
    ) -> impl Iterator<Item = (At<&'d str>, &'d Spanned<DeValue<'d>>)> + use<'d> {
        self.table
            .into_iter()
            .flat_map(|table| table.iter())
            .map(|(key, value)| (At { value: key.get_ref().as_ref(), span: key.span() }, value))
    }

    /// Returns the unparsed value of `key`.
    pub fn raw(&self, key: &str) -> Option<&'d Spanned<DeValue<'d>>> {
        self.table.and_then(|table| table.get(key))
    }

    /// Opens the table under `key`.
    #[expect(clippy::return_self_not_must_use, reason = "it also reports unknown keys")]
    pub fn sub(&self, key: &str, schema: &TableSchema, out: &mut Report) -> Self {
        self.raw(key).map_or_else(|| self.absent(), |value| Self::open(value, schema, out))
    }

    /// Opens the table under `key`, allowing any key in it.
    #[must_use]
    pub fn sub_free(&self, key: &str, what: &str, out: &mut Report) -> Self {
        self.raw(key).map_or_else(|| self.absent(), |value| Self::free(value, what, out))
    }

    fn absent(&self) -> Self {
        Self { table: None, at_top: false, span: self.span.clone() }
    }

    /// Reports an error if the table exists and `key` is missing.
    pub fn require(&self, key: &str, hint: &str, out: &mut Report) {
        if self.table.is_some_and(|table| !table.contains_key(key)) {
            let missing = Diagnostic::new(self.span.clone(), format!("`{key}` is missing"));
            out.push(missing.hint(hint).doubtful());
        }
    }

    /// Reads a string.
    pub fn text(&self, key: &str, out: &mut Report) -> Option<At<&'d str>> {
        text(self.raw(key)?, "a string", out)
    }

    /// Reads a boolean that is false by default.
    pub fn flag(&self, key: &str, out: &mut Report) -> bool {
        let Some(value) = self.raw(key) else { return false };
        let of_variable = || value.get_ref().as_str()?.parse().ok();
        value.get_ref().as_bool().or_else(of_variable).unwrap_or_else(|| {
            out.push(wrong_type(value, "`true` or `false`"));
            false
        })
    }

    /// Reads an integer that must be within `range`.
    pub fn whole(
        &self,
        key: &str,
        range: std::ops::RangeInclusive<u32>,
        out: &mut Report,
    ) -> Option<At<u32>> {
        let value = self.raw(key)?;
        let DeValue::Integer(number) = value.get_ref() else {
            out.push(wrong_type(value, "an integer"));
            return None;
        };
        let wide = i128::from_str_radix(number.as_str(), number.radix()).ok();
        let found = wide.and_then(|n| u32::try_from(n).ok()).filter(|n| range.contains(n));
        if found.is_none() {
            let (least, most) = (range.start(), range.end());
            let side = if wide.is_some_and(|n| n < i128::from(*least)) { "small" } else { "large" };
            let message = format!("`{key}` is too {side}: {number}");
            let hint = format!("use an integer from {least} to {most}");
            out.push(Diagnostic::new(value.span(), message).hint(hint));
        }
        found.map(|value_found| At { value: value_found, span: value.span() })
    }

    /// Reads a duration. A number counts seconds.
    pub fn duration(&self, key: &str, out: &mut Report) -> Option<At<Millis>> {
        self.quantity(key, "a duration such as \"10s\"", quantity::duration, out)
    }

    /// Reads a duration after which something is destroyed. A number alone is refused, because it
    /// would count seconds.
    pub fn lifetime(&self, key: &str, out: &mut Report) -> Option<At<Millis>> {
        self.quantity(key, "a duration such as \"8h\"", quantity::duration_with_unit, out)
    }

    /// Reads a duration that has a unit and is more than zero.
    pub fn period(&self, key: &str, out: &mut Report) -> Option<Millis> {
        let wanted = "a duration such as \"10m\"";
        let period = self.quantity(key, wanted, quantity::duration_with_unit, out)?;
        if period.value == Millis::ZERO {
            let message = format!("`{key}` must be more than zero");
            out.push(Diagnostic::new(period.span, message).hint(format!("give {wanted}")));
        }
        Some(period.value)
    }

    /// Reads a size in bytes.
    pub fn size(&self, key: &str, out: &mut Report) -> Option<At<u64>> {
        self.quantity(key, "a size such as \"512M\"", quantity::bytes, out)
    }

    /// Reads a number or a string with `read`.
    pub fn quantity<T>(
        &self,
        key: &str,
        wanted: &str,
        read: impl FnOnce(&str) -> Result<T, BadQuantity>,
        out: &mut Report,
    ) -> Option<At<T>> {
        let value = self.raw(key)?;
        let written = match value.get_ref() {
            DeValue::Integer(number) => number.to_string(),
            DeValue::Float(number) => number.to_string(),
            DeValue::String(_)
            | DeValue::Boolean(_)
            | DeValue::Datetime(_)
            | DeValue::Array(_)
            | DeValue::Table(_) => text(value, wanted, out)?.value.to_owned(),
        };
        quantity(At { value: &written, span: value.span() }, read, out)
    }

    /// Reads an array of strings.
    pub fn texts(&self, key: &str, out: &mut Report) -> Option<At<Vec<At<&'d str>>>> {
        let value = self.raw(key)?;
        let DeValue::Array(items) = value.get_ref() else {
            let mut wrong = wrong_type(value, "an array of strings");
            if let DeValue::String(one) = value.get_ref() {
                let words: Vec<_> = one.split_whitespace().map(|w| format!("\"{w}\"")).collect();
                wrong = wrong
                    .hint(format!("use an array with one string per item: [{}]", words.join(", ")));
            }
            out.push(wrong);
            return None;
        };
        let items = items.iter().filter_map(|item| text(item, "a string", out)).collect();
        Some(At { value: items, span: value.span() })
    }

    /// Reads a table of strings.
    pub fn text_map(&self, key: &str, out: &mut Report) -> Vec<(At<&'d str>, At<&'d str>)> {
        let map = self.sub_free(key, "with string values", out);
        map.entries()
            .filter_map(|(name, value)| Some((name, text(value, "a string", out)?)))
            .collect()
    }
}

/// Parses a string with `read` and reports a failure.
pub fn quantity<T>(
    text: At<&str>,
    read: impl FnOnce(&str) -> Result<T, BadQuantity>,
    out: &mut Report,
) -> Option<At<T>> {
    match read(text.value) {
        Ok(value) => Some(At { value, span: text.span }),
        Err(bad) => {
            out.push(Diagnostic::new(text.span, bad.message).hint(bad.hint));
            None
        }
    }
}

/// Reads a string. NUL is rejected, because it cannot be passed to a process.
pub fn text<'d>(
    value: &'d Spanned<DeValue<'d>>,
    wanted: &str,
    out: &mut Report,
) -> Option<At<&'d str>> {
    let DeValue::String(text) = value.get_ref() else {
        out.push(wrong_type(value, wanted));
        return None;
    };
    if text.contains('\0') {
        let message = "the string contains a NUL character";
        out.push(Diagnostic::new(value.span(), message).hint("remove the `\\u0000`"));
        return None;
    }
    Some(At { value: text.as_ref(), span: value.span() })
}

/// Builds the diagnostic for a value of the wrong type.
pub fn wrong_type(value: &Spanned<DeValue<'_>>, wanted: &str) -> Diagnostic {
    let found = match value.get_ref() {
        DeValue::String(_) => "a string",
        DeValue::Integer(_) => "an integer",
        DeValue::Float(_) => "a float",
        DeValue::Boolean(_) => "a boolean",
        DeValue::Datetime(_) => "a date or time",
        DeValue::Array(_) => "an array",
        DeValue::Table(_) => "a table",
    };
    Diagnostic::new(value.span(), format!("expected {wanted}, found {found}"))
        .hint(type_hint(value.get_ref(), wanted))
}

/// Suggests how to write the value that was probably intended.
fn type_hint(found: &DeValue<'_>, wanted: &str) -> String {
    let quoted = |text: &str| format!("add quotes: \"{text}\"");
    match (wanted, found) {
        ("an integer", DeValue::String(text)) if text.parse::<u32>().is_ok() => {
            format!("remove the quotes: {text}")
        }
        ("a string", DeValue::Integer(number)) => quoted(&number.to_string()),
        ("a string", DeValue::Float(float)) => quoted(float.as_str()),
        ("a string", DeValue::Boolean(flag)) => quoted(&flag.to_string()),
        (
            _,
            DeValue::String(_)
            | DeValue::Integer(_)
            | DeValue::Float(_)
            | DeValue::Boolean(_)
            | DeValue::Datetime(_)
            | DeValue::Array(_)
            | DeValue::Table(_),
        ) => format!("use {wanted}"),
    }
}
