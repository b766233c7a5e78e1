//! The [`Backend`] trait, which opens a journal and decides who may write it.

use std::sync::Arc;

use reconciler_model::id::Fence;

use super::{backend_error::BackendError, read::ReadStore, write::Store};
use crate::model::{owner::OwnerClaim, recovered::Recovered};

/// The place where the journal of one run is kept. Every call may block.
///
/// At most one [`Leader`] can write at a time. Each has a higher fence than the one before, and
/// starts from every commit that was acknowledged.
///
/// ```
/// use checkpoint::{
///     memory::MemoryBackend,
///     store::{Backend, BackendErrorKind},
/// };
///
/// let backend = MemoryBackend::default();
/// assert!(!backend.has_leader()?);
/// assert_eq!(backend.read().unwrap_err().kind(), BackendErrorKind::Missing);
/// # Ok::<(), checkpoint::store::BackendError>(())
/// ```
pub trait Backend: Send + Sync {
    /// Makes `claim` the leader of the run, and creates the journal if there is none. It does not
    /// wait for another leader to end.
    ///
    /// The store calls `wake` whenever results are ready to poll.
    ///
    /// # Errors
    /// Fails if another driver leads, or if the journal belongs to another run or cannot be used.
    fn lead(&self, claim: &OwnerClaim, wake: Box<dyn Fn() + Send>) -> Result<Leader, BackendError>;

    /// Opens the journal for reading, with or without a leader. The result has at least the commits
    /// that were acknowledged before this call.
    ///
    /// # Errors
    /// Fails if the run never had a leader, or if the journal cannot be read.
    fn read(&self) -> Result<Box<dyn ReadStore>, BackendError>;

    /// True if a driver leads the run.
    ///
    /// # Errors
    /// Fails if that cannot be determined.
    fn has_leader(&self) -> Result<bool, BackendError>;
}

/// The right to write a journal. Dropping the store gives it up.
#[non_exhaustive]
pub struct Leader {
    /// Takes the commits.
    pub store: Box<dyn Store>,
    /// The contents of the journal, with the leader's fence.
    pub recovered: Recovered,
    /// Reads the fence in force. It exceeds the leader's once the store knows that it was replaced.
    pub fence: Arc<dyn Fn() -> Fence + Send + Sync>,
}

impl Leader {
    /// Assembles the result of [`Backend::lead`].
    pub fn new(
        store: Box<dyn Store>,
        recovered: Recovered,
        fence: Arc<dyn Fn() -> Fence + Send + Sync>,
    ) -> Self {
        Self { store, recovered, fence }
    }
}

/// A store that can make a [`Leader`] by itself, with `into`.
#[doc(hidden)]
pub trait FencedStore: Store {
    fn fence_reader(&self) -> Arc<dyn Fn() -> Fence + Send + Sync>;
}

impl<S: FencedStore + 'static> From<(S, Recovered)> for Leader {
    fn from((store, recovered): (S, Recovered)) -> Self {
        let fence = store.fence_reader();
        Self::new(Box::new(store), recovered, fence)
    }
}

impl std::fmt::Debug for Leader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Leader").field("fence", &self.recovered.fence).finish_non_exhaustive()
    }
}
