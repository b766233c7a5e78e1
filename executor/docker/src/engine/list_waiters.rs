//! Groups the callers that share one listing. `batched_list` makes the request.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, OnceLock},
};

use bollard::models::ContainerSummary;
use executor_docker_engine::error::EngineError;
use executor_util::mutex::locked;
use reconciler_model::id::Uuid;

/// The open batch, and the lock that serializes listings.
#[derive(Debug, Default)]
pub(crate) struct ListBatcher {
    next: Mutex<Option<Arc<Batch>>>,
    /// The earliest time for the next listing.
    pub(crate) turn: tokio::sync::Mutex<Option<tokio::time::Instant>>,
}

/// The callers that one listing serves.
#[derive(Debug)]
pub(crate) struct Batch {
    run: Uuid,
    pub(crate) attempts: Mutex<BTreeSet<Uuid>>,
    pub(crate) found: OnceLock<Result<Vec<ContainerSummary>, EngineError>>,
}

impl ListBatcher {
    /// Joins the batch for the next listing of `run`.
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

    /// Closes `batch` to new callers, because its listing is starting.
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

    #[test]
    fn a_late_caller_waits_for_the_next_listing() {
        let [run, other, one, two] = [1, 2, 3, 4].map(|n| Uuid::from_bytes([n; 16]));
        let list_batcher = ListBatcher::default();
        let first = list_batcher.join(run, one);
        assert!(Arc::ptr_eq(&first, &list_batcher.join(run, two)));
        assert_eq!(*locked(&first.attempts), BTreeSet::from([one, two]));
        list_batcher.close(&first);
        let second = list_batcher.join(run, one);
        assert!(!Arc::ptr_eq(&first, &second));
        list_batcher.close(&first);
        assert!(
            Arc::ptr_eq(&second, &list_batcher.join(run, two)),
            "closing an old batch has no effect"
        );
        assert!(
            !Arc::ptr_eq(&second, &list_batcher.join(other, one)),
            "another run is another listing"
        );
    }
}
