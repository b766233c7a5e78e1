//! Files in the provider's place, and among them the highest fence that stands on a container.

use std::{path::Path, sync::Mutex};

use reconciler_core::id::Fence;

use crate::{
    plugin::FENCE_FILE,
    provider::{
        common::{
            fence_file::{FenceFile, write_atomically},
            mutex::locked,
        },
        docker::error::Problem,
    },
};

/// Marks a state directory whose first container was made by a version that follows docker contexts.
const CONTEXTS_MARKER: &str = "follows-docker-context";

/// True if the containers of the provider in `dir` were first made by a version that ignored docker contexts.
pub(crate) fn predates_contexts(dir: &Path) -> bool {
    dir.join(FENCE_FILE).exists() && !dir.join(CONTEXTS_MARKER).exists()
}

/// The highest fence that is known to be on disk: a journal that is put back has to begin above it (C16).
#[derive(Debug, Default)]
pub(crate) struct KeptFence(Mutex<Fence>);

impl KeptFence {
    /// Keeps `fence` in `dir`, before it is written on a container.
    pub(crate) fn raise(&self, dir: &Path, fence: Fence) -> Result<(), Problem> {
        let mut recorded = locked(&self.0);
        if fence <= *recorded {
            return Ok(());
        }
        let file = FenceFile::new(dir);
        if !file.read().is_ok_and(|seen| seen >= fence) {
            if !dir.join(FENCE_FILE).exists() {
                write_atomically(dir, CONTEXTS_MARKER, b"").map_err(|error| {
                    Problem::Away(format!("cannot write to {}: {error}", dir.display()))
                })?;
            }
            file.replace(fence).map_err(|error| Problem::Away(error.to_string()))?;
        }
        *recorded = fence;
        Ok(())
    }
}
