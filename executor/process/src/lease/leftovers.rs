//! Cleans up after interrupted creates and destroys.
//!
//! A destroyed lease (`.gone.`) can be deleted at any time. A half-created one (`.new.`) may still
//! be in use by a live driver, so it is deleted only if its fence is stale.

use std::{
    fs,
    path::{Path, PathBuf},
};

use reconciler_model::id::Fence;

use super::owners::is_leftover;
use crate::context::ProcessContext;

/// Queues the leftovers that can no longer be in use.
pub(crate) fn clear(provider: &ProcessContext, leftovers: &[PathBuf]) {
    let seen = provider.fence.current();
    for path in leftovers.iter().filter(|path| is_abandoned(path, seen)) {
        provider.sweeper.enqueue(path.clone());
    }
}

/// Cleans up after older drivers, once. This driver's fence was just accepted, so their creates
/// cannot finish.
pub(crate) fn clear_from_older_drivers(provider: &ProcessContext) {
    if !provider.is_first_effect() {
        return;
    }
    let entries = match fs::read_dir(&provider.env.state_dir) {
        Ok(entries) => entries,
        // The effect itself reports an unusable directory. Cleanup must not fail it.
        Err(error) => {
            return tracing::debug!(%error, "cannot search for leftovers of older drivers");
        }
    };
    let names = entries.filter_map(Result::ok);
    let leftovers = names.filter(|entry| entry.file_name().to_str().is_some_and(is_leftover));
    clear(provider, &leftovers.map(|entry| entry.path()).collect::<Vec<_>>());
}

/// False for a create that may still be in progress under the current fence.
fn is_abandoned(path: &Path, seen: Option<Fence>) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let Some(new) = name.strip_prefix(".new.") else { return true };
    let fence = new.rsplit_once('.').and_then(|(_, fence)| fence.parse().ok()).map(Fence::new);
    fence.zip(seen).is_some_and(|(fence, seen)| fence < seen)
}
