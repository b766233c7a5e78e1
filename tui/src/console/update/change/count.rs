//! The bound on a count of nodes that was typed, in a field or in a command.

use reconciler_core::limits::GROUP_COUNT_MAX;

/// The count, if a group may have so many; else the bound in words.
pub(crate) fn bounded(count: u64) -> Result<u32, String> {
    let fits = u32::try_from(count).ok().filter(|count| *count <= GROUP_COUNT_MAX);
    fits.ok_or_else(|| format!("a group has at most {GROUP_COUNT_MAX} nodes, not {count}"))
}
