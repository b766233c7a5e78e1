//! Limits concurrent connections. At the limit, the longest-idle one is closed so that idle clients
//! cannot lock others out.
//!
//! A connection that is sending a response or a watch stream is never evicted.

use std::{
    collections::BTreeMap,
    pin::Pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};

use axum::body::Body;
use executor_util::mutex::locked;
use hyper::body::{Bytes, Frame, SizeHint};
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot},
    time::timeout,
};

/// How long to wait for an evicted connection to close. It is idle, so that is quick.
const EVICTION_TIMEOUT: Duration = Duration::from_secs(1);

/// The connection limit of one listener.
#[derive(Debug)]
pub(crate) struct ConnectionLimiter {
    free: Arc<Semaphore>,
    next_sequence: AtomicU64,
    /// The idle connections, keyed by the order in which they became idle.
    idle: Mutex<BTreeMap<u64, Arc<Entry>>>,
}

/// One unit of the limit. On drop, its permit goes directly to the connection that evicted the
/// holder, so that a later connection cannot take it first.
#[derive(Debug)]
struct Entry {
    permit: Option<OwnedSemaphorePermit>,
    evict: Notify,
    successor: Mutex<Option<oneshot::Sender<OwnedSemaphorePermit>>>,
}

impl Drop for Entry {
    fn drop(&mut self) {
        if let Some((successor, permit)) = locked(&self.successor).take().zip(self.permit.take()) {
            // If the successor has stopped waiting, this releases the permit.
            drop(successor.send(permit));
        }
    }
}

/// A permit, or a claim on the permit of an evicted connection.
pub(crate) enum Reservation {
    Free(Arc<ConnectionPermit>),
    Evicting(oneshot::Receiver<OwnedSemaphorePermit>),
}

/// Held by a connection for as long as it is open.
pub(crate) struct ConnectionPermit {
    limiter: Arc<ConnectionLimiter>,
    entry: Arc<Entry>,
    idle_since: Mutex<Option<u64>>,
}

impl ConnectionLimiter {
    pub(crate) fn new(count: usize) -> Arc<Self> {
        Arc::new(Self {
            free: Arc::new(Semaphore::new(count)),
            next_sequence: AtomicU64::default(),
            idle: Mutex::default(),
        })
    }

    /// Reserves a free permit, or evicts the longest-idle connection. Returns `None` if all
    /// connections are busy.
    pub(crate) fn reserve(self: &Arc<Self>) -> Option<Reservation> {
        if let Ok(permit) = Arc::clone(&self.free).try_acquire_owned() {
            return Some(Reservation::Free(Arc::clone(self).grant(permit)));
        }
        let mut idle = locked(&self.idle);
        let mut by_age = std::iter::from_fn(|| idle.pop_first());
        let (_, longest) = by_age.find(|(_, entry)| locked(&entry.successor).is_none())?;
        let (successor, handover) = oneshot::channel();
        *locked(&longest.successor) = Some(successor);
        longest.evict.notify_one();
        Some(Reservation::Evicting(handover))
    }

    /// Waits for the reserved permit. Returns `None` if it is not released in time.
    pub(crate) async fn acquire(
        self: Arc<Self>,
        reservation: Reservation,
    ) -> Option<Arc<ConnectionPermit>> {
        match reservation {
            Reservation::Free(granted) => Some(granted),
            Reservation::Evicting(handover) => {
                Some(self.grant(timeout(EVICTION_TIMEOUT, handover).await.ok()?.ok()?))
            }
        }
    }

    fn grant(self: Arc<Self>, permit: OwnedSemaphorePermit) -> Arc<ConnectionPermit> {
        let entry =
            Entry { permit: Some(permit), evict: Notify::new(), successor: Mutex::default() };
        let granted = ConnectionPermit {
            limiter: self,
            entry: Arc::new(entry),
            idle_since: Mutex::default(),
        };
        granted.mark_idle();
        Arc::new(granted)
    }
}

impl ConnectionPermit {
    /// Completes when this connection should close to make room for another.
    pub(crate) async fn evicted(&self) {
        self.entry.evict.notified().await;
    }

    pub(crate) fn is_idle(&self) -> bool {
        locked(&self.idle_since).is_some()
    }

    /// Marks the connection as busy until the returned guard is dropped.
    pub(crate) fn start_request(self: &Arc<Self>) -> RequestGuard {
        if let Some(sequence) = locked(&self.idle_since).take() {
            locked(&self.limiter.idle).remove(&sequence);
        }
        RequestGuard(Arc::clone(self))
    }

    fn mark_idle(&self) {
        let sequence = self.limiter.next_sequence.fetch_add(1, Ordering::Relaxed);
        *locked(&self.idle_since) = Some(sequence);
        locked(&self.limiter.idle).insert(sequence, Arc::clone(&self.entry));
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        if let Some(sequence) = locked(&self.idle_since).take() {
            locked(&self.limiter.idle).remove(&sequence);
        }
    }
}

/// Keeps a connection busy until its response is fully sent.
pub(crate) struct RequestGuard(Arc<ConnectionPermit>);

impl RequestGuard {
    /// Wraps a response body so that it holds this guard.
    pub(crate) fn until_sent(self, body: Body) -> Body {
        Body::new(GuardedBody { body, _guard: self })
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.0.mark_idle();
    }
}

struct GuardedBody {
    body: Body,
    _guard: RequestGuard,
}

impl hyper::body::Body for GuardedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::{Arc, ConnectionLimiter};

    #[tokio::test]
    async fn an_evicted_permit_goes_to_the_evicting_connection() {
        let limiter = ConnectionLimiter::new(1);
        let holder = limiter.reserve().unwrap();
        let successor = limiter.reserve().expect("a new connection starts out idle");
        drop(holder);
        assert!(limiter.reserve().is_none(), "the permit is never free in between");
        assert!(limiter.acquire(successor).await.is_some());
    }

    #[tokio::test]
    async fn a_permit_is_reserved_once_and_freed_if_unclaimed() {
        let limiter = ConnectionLimiter::new(1);
        let holder = Arc::clone(&limiter).acquire(limiter.reserve().unwrap()).await.unwrap();
        let successor = limiter.reserve().unwrap();
        drop(holder.start_request());
        assert!(limiter.reserve().is_none());
        drop((successor, holder));
        assert!(limiter.reserve().is_some());
    }
}
