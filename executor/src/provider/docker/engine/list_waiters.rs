//! Who waits for the same listing; `gather` asks the engine for it.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, OnceLock},
};

use bollard::models::ContainerSummary;
use reconciler_core::id::Uuid;

use crate::provider::{common::mutex::locked, docker::error::EngineError};

/// Who asks, and whose turn it is.
#[derive(Debug, Default)]
pub(crate) struct Gathering {
    next: Mutex<Option<Arc<Batch>>>,
    /// Until when the engine is left alone.
    pub(crate) turn: tokio::sync::Mutex<Option<tokio::time::Instant>>,
}

/// Those who are served by one listing.
#[derive(Debug)]
pub(crate) struct Batch {
    run: Uuid,
    pub(crate) attempts: Mutex<BTreeSet<Uuid>>,
    pub(crate) found: OnceLock<Result<Vec<ContainerSummary>, EngineError>>,
}

impl Gathering {
    /// Joins those who wait for the next listing of `run`.
    pub(crate) fn join(&self, run: Uuid, attempt: Uuid) -> Arc<Batch> {
        let mut next = locked(&self.next);
        let batch = next.take().filter(|batch| batch.run == run).unwrap_or_else(|| {
            let (attempts, found) = (Mutex::default(), OnceLock::new());
            Arc::new(Batch { run, attempts, found })
        });
        locked(&batch.attempts).insert(attempt);
        *next = Some(Arc::clone(&batch));
        batch
    }

    /// Nobody joins it any more: its listing begins.
    pub(crate) fn close(&self, batch: &Arc<Batch>) {
        let mut next = locked(&self.next);
        if next.as_ref().is_some_and(|next| Arc::ptr_eq(next, batch)) {
            *next = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Who asks before a listing begins shares it, and who asks afterwards does not.
    #[test]
    fn who_asks_later_waits_for_the_next_listing() {
        let [run, other, one, two] = [1, 2, 3, 4].map(|n| Uuid::from_bytes([n; 16]));
        let gathering = Gathering::default();
        let first = gathering.join(run, one);
        assert!(Arc::ptr_eq(&first, &gathering.join(run, two)));
        assert_eq!(*locked(&first.attempts), BTreeSet::from([one, two]));
        gathering.close(&first);
        let second = gathering.join(run, one);
        assert!(!Arc::ptr_eq(&first, &second));
        gathering.close(&first);
        assert!(Arc::ptr_eq(&second, &gathering.join(run, two)), "another's end is not its own");
        assert!(
            !Arc::ptr_eq(&second, &gathering.join(other, one)),
            "another run is another listing"
        );
    }
}
