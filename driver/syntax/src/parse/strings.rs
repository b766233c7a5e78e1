//! Finds every string in a part of a file.

use toml::de::{DeTable, DeValue};

/// The strings below the entries of `table` that `is_read` selects, each with its innermost key.
pub fn strings<'d>(
    table: &'d DeTable<'d>,
    is_read: impl Fn(&str) -> bool,
) -> Vec<(&'d str, &'d str)> {
    let entries =
        |table: &'d DeTable<'d>| table.iter().map(|(key, it)| (&**key.get_ref(), it.get_ref()));
    let mut open: Vec<_> = entries(table).filter(|(key, _)| is_read(key)).collect();
    let mut found = Vec::new();
    while let Some((key, value)) = open.pop() {
        if let DeValue::Table(table) = value {
            open.extend(entries(table));
        } else if let DeValue::Array(items) = value {
            open.extend(items.iter().map(|item| (key, item.get_ref())));
        } else {
            found.extend(value.as_str().map(|text| (key, text)));
        }
    }
    found
}
