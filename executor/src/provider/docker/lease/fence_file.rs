//! Files in the provider's place, and among them the highest fence that stands on a container.

use std::{
    fs::{self, DirBuilder, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::Path,
    sync::{Mutex, PoisonError},
};

use reconciler_core::id::Fence;

use crate::{plugin::FENCE_FILE, provider::docker::error::Problem};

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
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if fence <= *kept {
            return Ok(());
        }
        let path = dir.join(FENCE_FILE);
        let is_as_high = |text: String| text.trim().parse().is_ok_and(|n| Fence::new(n) >= fence);
        if !fs::read_to_string(&path).is_ok_and(is_as_high) {
            let marked = if path.exists() { Ok(()) } else { replace(dir, CONTEXTS_MARKER, b"") };
            let text = fence.get().to_string();
            marked.and_then(|()| replace(dir, FENCE_FILE, text.as_bytes())).map_err(|error| {
                Problem::Away(format!("cannot keep the fence in {}: {error}", path.display()))
            })?;
        }
        *kept = fence;
        Ok(())
    }
}

/// Replaces a file as a whole, readable for its user alone.
pub(crate) fn replace(dir: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    let next = dir.join(format!("{name}.next"));
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&next)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(next, dir.join(name))
}
