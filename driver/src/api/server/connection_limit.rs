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
    sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot},
    time::timeout,
};

use crate::util::mutex::locked;

/// How long one that is asked to leave may take: it has nothing left to do.
const LEAVE_TIME: Duration = Duration::from_secs(1);

/// The places of one listener.
#[derive(Debug)]
pub(crate) struct Seats {
    free: Arc<Semaphore>,
    turns: AtomicU64,
    /// Connections that rest, by the turn in which they began to.
    resting: Mutex<BTreeMap<u64, Arc<Place>>>,
}

/// One of the places. Who asked its holder to leave inherits it: were it free in between, a later one could take it.
#[derive(Debug)]
struct Place {
    permit: Option<OwnedSemaphorePermit>,
    leave: Notify,
    heir: Mutex<Option<oneshot::Sender<OwnedSemaphorePermit>>>,
}

impl Drop for Place {
    fn drop(&mut self) {
        if let Some((heir, permit)) = locked(&self.heir).take().zip(self.permit.take()) {
            // Where the heir waits no more, the place is free for anybody.
            drop(heir.send(permit));
        }
    }
}

/// A place, or the promise of one whose holder was asked to leave.
pub(crate) enum Offer {
    Free(Arc<Seat>),
    Leaving(oneshot::Receiver<OwnedSemaphorePermit>),
}

/// The place of one connection.
pub(crate) struct Seat {
    seats: Arc<Seats>,
    place: Arc<Place>,
    rests: Mutex<Option<u64>>,
}

impl Seats {
    /// So many places.
    pub(crate) fn new(count: usize) -> Arc<Self> {
        Arc::new(Self {
            free: Arc::new(Semaphore::new(count)),
            turns: AtomicU64::default(),
            resting: Mutex::default(),
        })
    }

    /// Finds a place; nothing where all are at work.
    pub(crate) fn find(self: &Arc<Self>) -> Option<Offer> {
        if let Ok(permit) = Arc::clone(&self.free).try_acquire_owned() {
            return Some(Offer::Free(Arc::clone(self).seat(permit)));
        }
        let mut resting = locked(&self.resting);
        let mut by_age = std::iter::from_fn(|| resting.pop_first());
        let (_, longest) = by_age.find(|(_, place)| locked(&place.heir).is_none())?;
        let (heir, promise) = oneshot::channel();
        *locked(&longest.heir) = Some(heir);
        longest.leave.notify_one();
        Some(Offer::Leaving(promise))
    }

    /// Takes what was offered; nothing if it did not become free in time.
    pub(crate) async fn take(self: Arc<Self>, offer: Offer) -> Option<Arc<Seat>> {
        match offer {
            Offer::Free(seat) => Some(seat),
            Offer::Leaving(promise) => {
                Some(self.seat(timeout(LEAVE_TIME, promise).await.ok()?.ok()?))
            }
        }
    }

    fn seat(self: Arc<Self>, permit: OwnedSemaphorePermit) -> Arc<Seat> {
        let place = Place { permit: Some(permit), leave: Notify::new(), heir: Mutex::default() };
        let seat = Seat { seats: self, place: Arc::new(place), rests: Mutex::default() };
        seat.rest();
        Arc::new(seat)
    }
}

impl Seat {
    /// Returns once the place is wanted for somebody else.
    pub(crate) async fn asked_to_leave(&self) {
        self.place.leave.notified().await;
    }

    /// True while nothing is asked or answered here.
    pub(crate) fn is_resting(&self) -> bool {
        locked(&self.rests).is_some()
    }

    /// Something is asked, until what is given here goes away.
    pub(crate) fn work(self: &Arc<Self>) -> Work {
        if let Some(turn) = locked(&self.rests).take() {
            locked(&self.seats.resting).remove(&turn);
        }
        Work(Arc::clone(self))
    }

    fn rest(&self) {
        let turn = self.seats.turns.fetch_add(1, Ordering::Relaxed);
        *locked(&self.rests) = Some(turn);
        locked(&self.seats.resting).insert(turn, Arc::clone(&self.place));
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
pub(crate) struct Work(Arc<Seat>);

impl Work {
    /// The answer's body, which ends the work when it ends.
    pub(crate) fn until_sent(self, body: Body) -> Body {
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

#[cfg(test)]
mod tests {
    use super::{Arc, Seats};

    #[tokio::test]
    async fn a_place_goes_to_the_one_who_asked_for_it() {
        let seats = Seats::new(1);
        let holder = seats.find().unwrap();
        let heir = seats.find().expect("one rests from the moment that it has its place");
        drop(holder);
        assert!(seats.find().is_none(), "it is not free in between");
        assert!(seats.take(heir).await.is_some());
    }

    #[tokio::test]
    async fn a_place_is_promised_once_and_is_free_where_the_heir_is_gone() {
        let seats = Seats::new(1);
        let holder = Arc::clone(&seats).take(seats.find().unwrap()).await.unwrap();
        let heir = seats.find().unwrap();
        drop(holder.work());
        assert!(seats.find().is_none());
        drop((heir, holder));
        assert!(seats.find().is_some());
    }
}
