//! Writes live node counts back into a config file.
//!
//! Only the digits of each count are replaced, so comments, spacing and line ends are preserved.

use std::{collections::BTreeMap, ops::Range};

use reconciler_core::{id::GroupId, limits};
use toml::de::{DeTable, DeValue};

/// An error from [`with_counts`].
#[derive(Debug, thiserror::Error)]
pub enum WriteBackError {
    /// The text is not valid TOML.
    #[error("the file is not valid TOML")]
    Syntax(#[source] toml::de::Error),
    /// The file does not declare the group.
    #[error("group `{0}` is not declared in the file")]
    NoGroup(GroupId),
    /// The group's `count` is missing or is not an integer.
    #[error("group `{0}` has no integer `count` in the file")]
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
    let tree = DeTable::parse(text).map_err(WriteBackError::Syntax)?;
    let mut edits: Vec<(Range<usize>, u32)> = Vec::new();
    for (group, count) in counts {
        if *count > limits::GROUP_COUNT_MAX {
            return Err(WriteBackError::TooLarge { group: group.clone(), count: *count });
        }
        let groups = tree.get_ref().get("group").and_then(|groups| groups.get_ref().as_table());
        let table = groups
            .and_then(|groups| groups.get(group.as_str()))
            .and_then(|table| table.get_ref().as_table())
            .ok_or_else(|| WriteBackError::NoGroup(group.clone()))?;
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
    Ok(out)
}
