//! Records the highest fence that any container is labelled with.

use std::{path::Path, sync::Mutex};

use executor_kit::fence_file::FenceFile;
use executor_plugin::FENCE_FILE;
use executor_util::{atomic_file::write_private, mutex::locked};
use reconciler_model::id::Fence;

use crate::error::Problem;

/// Marks a state directory whose first container was created by a version that follows docker
/// contexts.
const CONTEXTS_MARKER: &str = "follows-docker-context";

/// True if the first container of the provider in `dir` was created by a version that ignored
/// docker contexts.
pub(crate) fn predates_contexts(dir: &Path) -> bool {
    dir.join(FENCE_FILE).exists() && !dir.join(CONTEXTS_MARKER).exists()
}

/// The highest fence that is known to be on disk. A restored journal must start above it.
#[derive(Debug, Default)]
pub struct RecordedFence(Mutex<Fence>);

impl RecordedFence {
    /// Records `fence` in `dir`. Call this before a container is labelled with it.
    pub fn raise(&self, dir: &Path, fence: Fence) -> Result<(), Problem> {
        let mut recorded = locked(&self.0);
        if fence <= *recorded {
            return Ok(());
        }
        let file = FenceFile::new(dir);
        if !file.read().is_ok_and(|seen| seen >= fence) {
            if !dir.join(FENCE_FILE).exists() {
                write_private(&dir.join(CONTEXTS_MARKER), b"").map_err(|error| {
                    Problem::Unavailable(format!("cannot write to {}: {error}", dir.display()))
                })?;
            }
            file.replace(fence).map_err(|error| Problem::Unavailable(error.to_string()))?;
        }
        *recorded = fence;
        Ok(())
    }
}
