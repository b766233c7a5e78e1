//! Places for connections: where all are taken, the one that has rested longest gives way to a new one, so that who
//! holds many and says nothing shuts nobody out. One that is answered, or is sent a watch, keeps its place.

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
use hyper::body::{Bytes, Frame, SizeHint};
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use crate::lock::locked;

/// How long one that is asked to leave may take: it has nothing left to do.
const LEAVE_TIME: Duration = Duration::from_secs(1);

/// The places of one listener.
#[derive(Debug)]
pub(super) struct Seats {
    free: Arc<Semaphore>,
    turns: AtomicU64,
    /// Connections that rest, by the turn in which they began to.
    resting: Mutex<BTreeMap<u64, Arc<Notify>>>,
}

/// A place, or one that is about to become free.
pub(super) enum Offer {
    Free(OwnedSemaphorePermit),
    Leaving,
}

/// The place of one connection.
pub(super) struct Seat {
    seats: Arc<Seats>,
    leave: Arc<Notify>,
    rests: Mutex<Option<u64>>,
    _place: OwnedSemaphorePermit,
}

impl Seats {
    /// So many places.
    pub(super) fn new(count: usize) -> Arc<Self> {
        Arc::new(Self {
            free: Arc::new(Semaphore::new(count)),
            turns: AtomicU64::default(),
            resting: Mutex::default(),
        })
    }

    /// Finds a place; nothing where all are at work.
    pub(super) fn find(&self) -> Option<Offer> {
        if let Ok(place) = Arc::clone(&self.free).try_acquire_owned() {
            return Some(Offer::Free(place));
        }
        let (_, longest) = locked(&self.resting).pop_first()?;
        longest.notify_one();
        Some(Offer::Leaving)
    }

    /// Takes what was offered; nothing if it did not become free in time.
    pub(super) async fn take(self: Arc<Self>, offer: Offer) -> Option<Arc<Seat>> {
        let place = match offer {
            Offer::Free(place) => place,
            Offer::Leaving => {
                let freed = timeout(LEAVE_TIME, Arc::clone(&self.free).acquire_owned());
                freed.await.ok()?.ok()?
            }
        };
        let seat =
            Seat { seats: self, leave: Arc::default(), rests: Mutex::default(), _place: place };
        seat.rest();
        Some(Arc::new(seat))
    }
}

impl Seat {
    /// Returns once the place is wanted for somebody else.
    pub(super) async fn asked_to_leave(&self) {
        self.leave.notified().await;
    }

    /// True while nothing is asked or answered here.
    pub(super) fn is_resting(&self) -> bool {
        locked(&self.rests).is_some()
    }

    /// Something is asked, until what is given here goes away.
    pub(super) fn work(self: &Arc<Self>) -> Work {
        if let Some(turn) = locked(&self.rests).take() {
            locked(&self.seats.resting).remove(&turn);
        }
        Work(Arc::clone(self))
    }

    fn rest(&self) {
        let turn = self.seats.turns.fetch_add(1, Ordering::Relaxed);
        *locked(&self.rests) = Some(turn);
        locked(&self.seats.resting).insert(turn, Arc::clone(&self.leave));
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        if let Some(turn) = locked(&self.rests).take() {
            locked(&self.seats.resting).remove(&turn);
        }
    }
}

/// A question, until the whole of its answer was sent.
pub(super) struct Work(Arc<Seat>);

impl Work {
    /// The answer's body, which ends the work when it ends.
    pub(super) fn until_sent(self, body: Body) -> Body {
        Body::new(Sent { body, _work: self })
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        self.0.rest();
    }
}

/// A body that is work as long as it is sent.
struct Sent {
    body: Body,
    _work: Work,
}

impl hyper::body::Body for Sent {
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
