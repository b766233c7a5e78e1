//! Adds keys to a config file, keeping its comments, layout and line ends.

use toml_edit::{DocumentMut, InlineTable, Item, TableLike, Value};

/// Returns `text` after `edit`, or `None` if it is not valid TOML.
pub(crate) fn edited(text: &str, edit: impl FnOnce(&mut DocumentMut)) -> Option<String> {
    let body = text.trim_start_matches('\u{feff}');
    let mut document: DocumentMut = body.parse().ok()?;
    edit(&mut document);
    let mut new = document.to_string();
    // `toml_edit` writes only line feeds.
    if body.contains("\r\n") && body.matches("\r\n").count() == body.matches('\n').count() {
        new = new.replace("\r\n", "\n").replace('\n', "\r\n");
    }
    Some(format!("{}{new}", &text[..text.len() - body.len()]))
}

/// Sets the key at `path` below `table`, unless it has a value. New tables become dotted keys.
pub(crate) fn add(table: &mut Item, path: &[&str], value: impl Into<Value>) {
    let (Some((key, rest)), Some(members)) = (path.split_first(), table.as_table_like_mut()) else {
        return;
    };
    if let Some(member) = members.get_mut(key) {
        return add(member, rest, value);
    }
    let nested = rest.iter().rfold(value.into(), |value, key| {
        let mut table: InlineTable = [(*key, value)].into_iter().collect();
        table.set_dotted(true);
        table.into()
    });
    // The space before a closing brace belongs to the last value, and would precede the comma.
    if let Some((_, last)) = members.iter_mut().last()
        && let Some(last) = last.as_value_mut()
        && last.decor().suffix().and_then(|it| it.as_str()) == Some(" ")
    {
        last.decor_mut().set_suffix("");
    }
    TableLike::insert(members, key, Item::Value(nested));
}

/// `text` with the dollar signs doubled that version 2 would not read as text.
pub(super) fn escape_dollars(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        if c == '$' && (text[at + 1..].starts_with(['$', '{']) || text[..at].ends_with('$')) {
            out.push('$');
        }
        out.push(c);
    }
    out
}
