//! Validates a typed node count.

use reconciler_core::limits::GROUP_COUNT_MAX;

/// Returns the count, or an error message if it exceeds the limit for a group.
pub(crate) fn bounded(count: u64) -> Result<u32, String> {
    let fits = u32::try_from(count).ok().filter(|count| *count <= GROUP_COUNT_MAX);
    fits.ok_or_else(|| format!("a group can have at most {GROUP_COUNT_MAX} nodes, not {count}"))
}
