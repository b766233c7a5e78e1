//! Writes live node counts back into a config file.
//!
//! Only the digits of each count are replaced, so comments, spacing and line ends are preserved.
//! A group of a version 2 file gets a `count` if it needs one. Templates are never edited.

use std::{collections::BTreeMap, ops::Range};

use reconciler_core::{id::GroupId, limits};
use toml::de::{DeTable, DeValue};

use super::{
    Inputs, Source,
    assemble::{
        document::{Document, Texts},
        tree::plain,
    },
    convert::edit::{add, edited},
};

/// An error from [`with_counts`].
#[derive(Debug, thiserror::Error)]
pub enum WriteBackError {
    /// The text is not valid TOML.
    #[error("the file is not valid TOML")]
    Syntax(#[source] toml::de::Error),
    /// The file does not declare the group.
    #[error("group `{0}` is not declared in the file")]
    NoGroup(GroupId),
    /// The group's `count` is not an integer in this file.
    #[error(
        "group `{0}` has no integer `count` in the file; if a variable or an overlay sets it, change it there"
    )]
    NoCount(GroupId),
    /// The count exceeds the limit.
    #[error("group `{group}` cannot have {count} nodes; at most {max} are allowed", max = limits::GROUP_COUNT_MAX)]
    TooLarge {
        /// The group.
        group: GroupId,
        /// The requested count.
        count: u32,
    },
}

/// Returns `text` with the counts of the given groups replaced.
///
/// # Errors
///
/// Fails if the text is not valid TOML, a group or its count is missing, or a count exceeds the
/// limit.
pub fn with_counts(text: &str, counts: &BTreeMap<GroupId, u32>) -> Result<String, WriteBackError> {
    write(text, counts, false)
}

/// `all_differ` is true if no group has its count yet, wherever that comes from.
fn write(
    text: &str,
    counts: &BTreeMap<GroupId, u32>,
    all_differ: bool,
) -> Result<String, WriteBackError> {
    let tree = DeTable::parse(text).map_err(WriteBackError::Syntax)?;
    let mut edits: Vec<(Range<usize>, u32)> = Vec::new();
    let version = tree.get_ref().get("version").map(|version| plain(version.get_ref()));
    let mut missing = Vec::new();
    for (group, count) in counts {
        if *count > limits::GROUP_COUNT_MAX {
            return Err(WriteBackError::TooLarge { group: group.clone(), count: *count });
        }
        let groups = tree.get_ref().get("group").and_then(|groups| groups.get_ref().as_table());
        let table = groups
            .and_then(|groups| groups.get(group.as_str()))
            .and_then(|table| table.get_ref().as_table())
            .ok_or_else(|| WriteBackError::NoGroup(group.clone()))?;
        let extends = table.contains_key("extends");
        if !table.contains_key("count") && (extends || version != Some(1.into())) {
            missing.extend((*count != 1 || extends || all_differ).then_some((group, count)));
            continue;
        }
        let value = table.get("count").ok_or_else(|| WriteBackError::NoCount(group.clone()))?;
        let DeValue::Integer(number) = value.get_ref() else {
            return Err(WriteBackError::NoCount(group.clone()));
        };
        if u32::from_str_radix(number.as_str(), number.radix()).ok() != Some(*count) {
            edits.push((value.span(), *count));
        }
    }
    // Edit from the end, so that earlier spans stay valid.
    edits.sort_by_key(|(span, _)| std::cmp::Reverse(span.start));
    let mut out = text.to_owned();
    for (span, count) in edits {
        out.replace_range(span, &count.to_string());
    }
    if missing.is_empty() {
        return Ok(out);
    }
    let with_new = edited(&out, |document| {
        for (group, count) in missing {
            add(document.as_item_mut(), &["group", group.as_str(), "count"], i64::from(*count));
        }
    });
    Ok(with_new.unwrap_or(out))
}

/// Like [`with_counts`] for a file with overlays and variables. Groups that already have their
/// count are left alone, wherever it comes from, and so are those with `autoscale`.
///
/// # Errors
///
/// Also fails if a count must change that a variable or an overlay sets.
pub fn with_counts_for(
    source: &Source,
    inputs: &Inputs,
    counts: &BTreeMap<GroupId, u32>,
) -> Result<String, WriteBackError> {
    let Ok(texts) = Texts::read(source, inputs) else { return with_counts(&source.text, counts) };
    let (document, mut changed) = (Document::new(&texts), BTreeMap::new());
    for (group, count) in counts {
        let table = document.root.get("group").and_then(|all| all.get_ref().get(group.as_str()));
        let value = table.and_then(|table| table.get_ref().get("count"));
        let declared = match value.map(|value| plain(value.get_ref())) {
            Some(toml::Value::String(text)) => text.trim().parse().ok(),
            Some(other) => other.as_integer(),
            None => table.map(|_| 1),
        };
        let is_autoscaled = table.is_some_and(|table| table.get_ref().get("autoscale").is_some());
        if declared == Some(i64::from(*count)) || is_autoscaled {
            continue;
        }
        if value.is_some_and(|value| value.span().start > source.text.len()) {
            return Err(WriteBackError::NoCount(group.clone()));
        }
        changed.insert(group.clone(), *count);
    }
    write(&source.text, &changed, true)
}
