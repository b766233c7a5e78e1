//! Tracks the attempts that were created so recently that "not found" proves nothing.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use reconciler_model::id::Uuid;

/// Attempts within the visibility window of their creation.
#[derive(Debug)]
pub(crate) struct VisibilityWindow {
    window: Duration,
    created: Mutex<BTreeMap<Uuid, Instant>>,
}

impl VisibilityWindow {
    pub(super) fn new(window: Duration) -> Self {
        Self { window, created: Mutex::default() }
    }

    /// Starts the window of `attempt`. Called before and after its create call.
    pub(super) fn note(&self, attempt: Uuid) {
        let mut created = self.created();
        created.retain(|_, at| at.elapsed() < self.window);
        created.insert(attempt, Instant::now());
    }

    /// Ends the window, because the create definitely failed or the lease was destroyed.
    pub(super) fn forget(&self, attempt: Uuid) {
        self.created().remove(&attempt);
    }

    /// True if `attempt` may exist without being visible.
    pub(super) fn holds(&self, attempt: Uuid) -> bool {
        self.created().get(&attempt).is_some_and(|at| at.elapsed() < self.window)
    }

    fn created(&self) -> MutexGuard<'_, BTreeMap<Uuid, Instant>> {
        self.created.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
