//! The [`Store`] trait, through which the driver writes its journal.

use reconciler_model::{durable::Durable, effect::Intent, id::PlanHash};

use super::{
    backend_error::BackendError, commit::Commit, error::StoreError, resources::ResourceStore,
};

/// Durable storage for commits.
///
/// The driver submits commits and polls for their results, and neither call waits for the disk.
/// This also lets the simulator control when a commit completes. Commits that are submitted before
/// a flush can share one sync.
pub trait Store: Send {
    /// Queues a commit. [`poll`](Self::poll) later returns its result under the same ticket.
    ///
    /// Writing starts at the next [`flush`](Self::flush) at the latest. This blocks only if the
    /// queue is full.
    fn submit(&mut self, commit: Commit) -> Ticket;

    /// Starts making the submitted commits durable. Polling does this too, so a store that writes
    /// when it is polled needs no implementation.
    fn flush(&mut self) {}

    /// The next result, if one is ready. Each is returned once, in submission order.
    fn poll(&mut self) -> Option<Committed>;

    /// True if a plan with this hash has been confirmed.
    fn is_used(&self, hash: &PlanHash) -> bool;

    /// Counters since the store was opened. The default is all zeros.
    fn stats(&self) -> StoreStats {
        StoreStats::default()
    }

    /// From now on, a write that fails is repeated until it succeeds or the store is dropped. Its
    /// commits have no result until then. A store that cannot do that needs no implementation.
    fn keep_trying(&mut self) {}

    /// The reason that commits cannot be written at the moment, after
    /// [`keep_trying`](Self::keep_trying).
    fn outage(&self) -> Option<BackendError> {
        None
    }

    /// True if the commits that have failed may be stored all the same, because they were sent to
    /// another machine. It says nothing about a [refusal](StoreError::is_refusal).
    #[doc(hidden)]
    fn is_in_doubt(&self) -> bool {
        false
    }

    /// The store's support for volumes, networks and services. With the default, `None`, a driver
    /// reports each of them as failed.
    fn resources(&mut self) -> Option<&mut dyn ResourceStore> {
        None
    }
}

/// A store's counters since it was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreStats {
    /// Syncs of the write-ahead log and the database file.
    pub syncs: u64,
    /// Successful commits.
    pub commits: u64,
    /// Rows that those commits changed.
    pub rows: u64,
}

/// Identifies a submitted commit. Tickets are consecutive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// The result of a commit.
#[derive(Debug)]
pub struct Committed {
    /// The commit's ticket.
    pub ticket: Ticket,
    /// The commit's intents, now durable and in their original order, or the reason that it
    /// failed. A journal in etcd may have stored a commit that failed, unless it was refused.
    pub result: Result<Vec<Durable<Intent>>, StoreError>,
}
