//! The [`Store`] trait, through which the driver writes its journal.

use reconciler_core::{durable::Durable, effect::Intent, id::PlanHash};

use super::{commit::Commit, error::StoreError};

/// A store of commits.
pub trait Store: Send {
    /// Takes a commit. It is kept by the next [`flush`](Self::flush), or sooner; the answer comes from
    /// [`poll`](Self::poll) under the ticket.
    ///
    /// Waits only while more is queued than the store has room for.
    fn submit(&mut self, commit: Commit) -> Ticket;

    /// Begins to keep what was submitted; polling does so too. A store that writes when it is polled has nothing to
    /// begin.
    fn flush(&mut self) {}

    /// The next answer, if one is there. Answers come in the order of submission, each once.
    fn poll(&mut self) -> Option<Committed>;

    /// True if a plan with this hash was confirmed before.
    fn is_used(&self, hash: &PlanHash) -> bool;

    /// What it has done since it was opened; nothing of a store that keeps nothing.
    fn stats(&self) -> StoreStats {
        StoreStats::default()
    }
}

/// What a store has done since it was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreStats {
    /// Syncs of the write-ahead log and of the file; none where nothing is kept.
    pub syncs: u64,
    /// Commits that were kept.
    pub commits: u64,
    /// Rows that they touched.
    pub rows: u64,
}

/// The number of a submitted commit; rises by one with each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// What became of a commit.
#[derive(Debug)]
pub struct Committed {
    /// Which one.
    pub ticket: Ticket,
    /// Its intents, now on disk and in the order given; or why nothing of it was kept.
    pub result: Result<Vec<Durable<Intent>>, StoreError>,
}
