//! Merges an overlay into a config file: tables are merged, and other values are replaced.
//! `false` removes a group, a service, a backup or the notifications.

use std::ops::Range;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::syntax,
};
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::tree::{Value, plain};

/// Merges the overlay `text`, which starts at `offset`, into `root`. Returns its syntax errors.
pub(super) fn apply<'d>(
    root: &mut DeTable<'d>,
    text: &'d str,
    offset: usize,
    out: &mut Report,
) -> Vec<Diagnostic> {
    let (overlay, mut errors) = syntax::parse(text);
    for error in &mut errors {
        let related = error.related.as_mut().map(|(span, _)| span);
        related.into_iter().chain([&mut error.span]).for_each(|span| *span = shift(span, offset));
    }
    let mut overlay = moved_table(overlay.into_inner(), offset);
    let get = |table: &DeTable<'_>, key| table.get(key).map(|value| plain(value.get_ref()));
    if let Some(version) = overlay.remove("version")
        && plain(version.get_ref()) != get(root, "version").unwrap_or_else(|| 2.into())
    {
        let message = "an overlay must have the same `version` as the file";
        out.push(Diagnostic::new(version.span(), message).hint("remove it from the overlay"));
    }
    // Two runs with one UUID would take each other's nodes for their own.
    if overlay.contains_key("run") && get(&overlay, "run") != get(root, "run") {
        root.remove("uuid");
    }
    merge(root, overlay, &[]);
    errors
}

fn merge<'d>(base: &mut DeTable<'d>, overlay: DeTable<'d>, parents: &[&str]) {
    for (key, mut value) in overlay {
        let path = [parents, &[key.get_ref().as_ref()]].concat();
        let can_be_removed =
            matches!(*path, ["notify"] | ["group" | "service", _] | ["volume", _, "backup"]);
        // A mistyped name removes nothing, and so is reported as a wrong value.
        if can_be_removed
            && value.get_ref().as_bool() == Some(false)
            && (base.remove(&key).is_some() || path.len() != 2)
        {
            continue;
        }
        let below = base.get_mut(&key).map(Spanned::get_mut);
        if let (Some(DeValue::Table(below)), DeValue::Table(above)) = (below, value.get_mut()) {
            merge(below, std::mem::take(above), &path);
        } else {
            // Inserting alone would keep the place of the old key.
            base.remove(&key);
            base.insert(key, value);
        }
    }
}

const fn shift(span: &Range<usize>, offset: usize) -> Range<usize> {
    span.start + offset..span.end + offset
}

fn moved_table(table: DeTable<'_>, offset: usize) -> DeTable<'_> {
    let members = table.into_iter().map(|(key, value)| {
        (Spanned::new(shift(&key.span(), offset), key.into_inner()), moved(value, offset))
    });
    members.collect()
}

fn moved(value: Value<'_>, offset: usize) -> Value<'_> {
    let (span, mut value) = (shift(&value.span(), offset), value.into_inner());
    if let DeValue::Table(table) = value {
        value = DeValue::Table(moved_table(table, offset));
    } else if let DeValue::Array(items) = value {
        value = DeValue::Array(items.into_iter().map(|item| moved(item, offset)).collect());
    }
    Spanned::new(span, value)
}
