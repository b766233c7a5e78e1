//! The trait that answers a query, and helpers for its implementations.

use driver_controller::{clock::system_clock, snapshot::published::Snapshot};
use driver_mailbox::handle::Handle;
use driver_protocol::{Refusal, RefusalKind, query::Query, refusal::refuse};
use executor_util::task::spawn_blocking;
use reconciler_core::time::Timestamp;

use super::source::{Inspect, Live, Source};

/// A query with its one implementation, which must change nothing.
pub trait Answer: Query {
    fn answer<S: Source>(self, source: &S) -> impl Future<Output = Answered<Self, S>> + Send;

    /// Removes the parts of an answer that need the grant `logs`.
    fn remove_visitors_paths(_answer: &mut Self::Answer) {}
}

/// The outcome of the query `Q` at the source `S`.
pub type Answered<Q, S> = Result<<Q as Query>::Answer, <S as Source>::Error>;

/// Answers `query` from a driver in this process.
pub async fn ask<Q: Answer>(handle: &Handle, query: Q) -> Result<Q::Answer, Refusal> {
    query.answer(&Live { handle, clock: &system_clock() }).await
}

/// Builds an answer from one snapshot and the current time.
pub(super) async fn from_snapshot<S: Source, T: Send + 'static>(
    source: &S,
    inspect: Inspect,
    build: impl FnOnce(&Snapshot, Timestamp) -> T + Send + 'static,
) -> Result<T, S::Error> {
    let (snapshot, now) = (source.read(inspect).await?.snapshot, source.now());
    Ok(blocking(move || build(&snapshot, now)).await?)
}

/// Runs `work` on a blocking thread. It may read files or take long for a large fleet, and the
/// event loop shares the caller's thread.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Refusal> {
    let done = spawn_blocking(work).await;
    done.map_err(|_panic| refuse(RefusalKind::Unavailable, "cannot build the response"))
}
