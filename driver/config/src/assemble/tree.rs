//! Small operations on a parsed TOML tree.

use std::ops::Range;

use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

/// A TOML value with its place.
pub(crate) type Value<'d> = Spanned<DeValue<'d>>;

pub(super) fn string<'d>(span: Range<usize>, text: String) -> Value<'d> {
    Spanned::new(span, DeValue::String(text.into()))
}

pub(super) const fn table_mut<'v, 'd>(value: &'v mut DeValue<'d>) -> Option<&'v mut DeTable<'d>> {
    if let DeValue::Table(table) = value { Some(table) } else { None }
}

/// The table under `key`, which is created at `span` if it is missing.
pub(super) fn ensure_table<'v, 'd>(
    parent: &'v mut DeTable<'d>,
    key: &'static str,
    span: &Range<usize>,
) -> Option<&'v mut DeTable<'d>> {
    let empty = Spanned::new(span.clone(), DeValue::Table(DeTable::new()));
    table_mut(parent.entry(Spanned::new(span.clone(), key.into())).or_insert(empty).get_mut())
}

/// Calls `edit` on every value that is neither a table nor an array.
pub(super) fn each_leaf<'d>(value: &mut Value<'d>, edit: &mut dyn FnMut(&mut Value<'d>)) {
    if let DeValue::Table(table) = value.get_mut() {
        table.iter_mut().for_each(|(_, member)| each_leaf(member, edit));
    } else if let DeValue::Array(items) = value.get_mut() {
        items.iter_mut().for_each(|item| each_leaf(item, edit));
    } else {
        edit(value);
    }
}

/// The same value without places.
pub(crate) fn plain(value: &DeValue<'_>) -> toml::Value {
    match value {
        DeValue::String(text) => text.as_ref().into(),
        DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
            .map_or_else(|_too_large| number.to_string().into(), toml::Value::from),
        DeValue::Float(float) => {
            float.as_str().parse::<f64>().map_or_else(|_odd| float.as_str().into(), Into::into)
        }
        DeValue::Boolean(flag) => (*flag).into(),
        DeValue::Datetime(time) => (*time).into(),
        DeValue::Array(items) => {
            toml::Value::Array(items.iter().map(|item| plain(item.get_ref())).collect())
        }
        DeValue::Table(table) => plain_table(table).into(),
    }
}

pub(crate) fn plain_table(table: &DeTable<'_>) -> toml::Table {
    table.iter().map(|(key, value)| (key.get_ref().to_string(), plain(value.get_ref()))).collect()
}
