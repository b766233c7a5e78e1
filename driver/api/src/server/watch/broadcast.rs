//! Computes views and deltas once, for all watch clients.
//!
//! Clients have no queues of their own. Each has a position in one bounded ring of deltas. A client
//! that falls out of the ring gets a gap and then a new snapshot. The driver never waits for this
//! module, and nothing is computed while there are no clients.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    time::Duration,
};

use axum::body::Bytes;
use driver_controller::snapshot::published::Snapshot;
use driver_mailbox::handle::Handle;
use driver_protocol::{
    Difference, ResourceView, RunView, WatchLine, diff, difference::delta, resource::WithResources,
};
use executor_util::task::spawn_blocking;
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use crate::server::limits::WATCHERS;

/// The maximum number of deltas kept for slow or reconnecting clients.
const RING_LINES: usize = 512;
/// The maximum size of those deltas: about one snapshot of ten thousand nodes.
const RING_BYTES: usize = 8 * 1_024 * 1_024;
/// The minimum time between two views.
const PERIOD_MIN: Duration = Duration::from_millis(30);
/// After building a view, pause for this multiple of the time that it took.
const PAUSE_FACTOR: u32 = 4;
/// How long the ring is kept after the last client leaves, so that it can reconnect and resume.
const KEPT_FOR: Duration = Duration::from_mins(1);

/// The shared source of all watch streams.
#[derive(Clone, Debug)]
pub(crate) struct Feed(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    epoch: String,
    ring: Mutex<Ring>,
    changes: watch::Sender<()>,
    watchers: watch::Sender<usize>,
}

#[derive(Debug, Default)]
struct Ring {
    /// The sequence number of the latest view.
    seq: u64,
    /// The latest view, or `None` while the next one is being built.
    latest: Option<Arc<RunView>>,
    /// The resources as of the latest view.
    resources: Arc<[ResourceView]>,
    /// The snapshot that the latest view was built from, and when it was read.
    of: Option<(Weak<Snapshot>, Instant)>,
    /// Serialized deltas, oldest first. The last one leads to the latest view.
    lines: VecDeque<Bytes>,
    bytes: usize,
    is_closed: bool,
}

/// The next action of a watch stream.
#[derive(Debug)]
pub(crate) enum Next {
    /// Send this delta, which leads to the view with this sequence number.
    Line(u64, Bytes),
    /// Send this full view.
    Snapshot(u64, Arc<RunView>, Arc<[ResourceView]>),
    /// Report that deltas were missed, then start over with a snapshot.
    Gap,
    /// Wait for a change.
    Wait,
    /// End the stream.
    End,
}

/// A client's subscription. It counts towards the limit until dropped.
#[derive(Debug)]
pub(crate) struct Subscription {
    feed: Feed,
    /// The snapshot that was current at subscription, and the time. The client's first view must be
    /// at least this new.
    from: (Weak<Snapshot>, Instant),
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.feed.0.watchers.send_modify(|n| *n = n.saturating_sub(1));
    }
}

impl Feed {
    /// Creates a feed whose cursors start with `epoch`.
    pub(crate) fn new(epoch: String) -> Self {
        Self(Arc::new(Shared {
            epoch,
            ring: Mutex::default(),
            changes: watch::Sender::new(()),
            watchers: watch::Sender::new(0),
        }))
    }

    /// Subscribes, given the current snapshot. Returns `None` at the limit of watchers.
    pub(crate) fn subscribe(&self, present: &Arc<Snapshot>) -> Option<Subscription> {
        let from = (Arc::downgrade(present), Instant::now());
        let took = self.0.watchers.send_if_modified(|n| {
            let room = *n < WATCHERS;
            *n += usize::from(room);
            room
        });
        took.then(|| Subscription { feed: self.clone(), from })
    }

    /// Returns a receiver that is notified of every change.
    pub(crate) fn changes(&self) -> watch::Receiver<()> {
        self.0.changes.subscribe()
    }

    /// Encodes the cursor that resumes after the view `seq`.
    pub(crate) fn cursor(&self, seq: u64) -> String {
        format!("{}.{seq}", self.0.epoch)
    }

    /// Decodes a cursor. Returns `None` if it is invalid or comes from another driver.
    pub(crate) fn parse_cursor(&self, cursor: &str) -> Option<u64> {
        let (epoch, seq) = cursor.rsplit_once('.')?;
        let seq = seq.parse().ok()?;
        (epoch == self.0.epoch && seq <= self.lock().seq).then_some(seq)
    }

    /// Returns the next action for a client whose last view was `seen`.
    pub(crate) fn next(&self, subscription: &Subscription, seen: Option<u64>) -> Next {
        let ring = self.lock();
        let Some(latest) = &ring.latest else {
            return if ring.is_closed { Next::End } else { Next::Wait };
        };
        let Some(seen) = seen else {
            // The latest view may predate the last change, or be left over from an earlier client.
            return if ring.shows(&subscription.from) || ring.is_closed {
                Next::Snapshot(ring.seq, Arc::clone(latest), Arc::clone(&ring.resources))
            } else {
                Next::Wait
            };
        };
        let behind = usize::try_from(ring.seq.saturating_sub(seen)).unwrap_or(usize::MAX);
        if behind == 0 {
            return if ring.is_closed { Next::End } else { Next::Wait };
        }
        let at = ring.lines.len().checked_sub(behind);
        match at.and_then(|at| ring.lines.get(at)) {
            Some(line) => Next::Line(seen + 1, line.clone()),
            None => Next::Gap,
        }
    }

    /// Builds views while there are clients, until the driver stops.
    pub(crate) async fn run(self, handle: Handle) {
        let mut published = handle.published();
        drop(handle);
        let mut watched = self.0.watchers.subscribe();
        while wait_for_clients(&mut watched, &mut published).await {
            let begun = Instant::now();
            let latest = published.borrow_and_update().clone();
            self.advance(latest, begun).await;
            let pause = (begun.elapsed() * PAUSE_FACTOR).max(PERIOD_MIN);
            tokio::select! {
                changed = published.changed() => {
                    if changed.is_err() {
                        break;
                    }
                    sleep(pause).await;
                }
                () = wait_until_unused(&mut watched) => self.forget(),
            }
        }
        self.lock().is_closed = true;
        self.0.changes.send_replace(());
    }

    async fn advance(&self, published: Arc<Snapshot>, begun: Instant) {
        let feed = self.clone();
        // This is slow for a large fleet, so keep it off the async threads.
        let made = spawn_blocking(move || feed.make(&published, begun)).await;
        if let Err(error) = made {
            tracing::error!(%error, "cannot build a view; watch clients will resynchronize");
            self.forget();
        }
        self.0.changes.send_replace(());
    }

    fn make(&self, published: &Arc<Snapshot>, begun: Instant) {
        let new = published.run_view();
        let of = Some((Arc::downgrade(published), begun));
        let resources: Arc<[ResourceView]> = published.resources().into();
        let (old, seq, known) = {
            let mut ring = self.lock();
            let known = std::mem::replace(&mut ring.resources, Arc::clone(&resources));
            (ring.latest.take(), ring.seq + 1, known)
        };
        let changed = (known != resources).then_some(&*resources);
        let line = |delta| text(&WatchLine::Delta { cursor: self.cursor(seq), delta }, changed);
        let line = match old.map(|old| diff(Arc::unwrap_or_clone(old), &new)) {
            Some(Difference::Still) if changed.is_some() => line(delta(new.clone(), &new).into()),
            Some(Difference::Still) => {
                let mut ring = self.lock();
                (ring.latest, ring.of) = (Some(Arc::new(new)), of);
                return;
            }
            Some(Difference::Changed(delta)) => line(delta),
            Some(Difference::Unrelated) | None => None,
        };
        let mut ring = self.lock();
        match line {
            Some(line) => ring.push(line),
            None => ring.clear(),
        }
        ring.seq = seq;
        (ring.latest, ring.of) = (Some(Arc::new(new)), of);
    }

    /// Wakes the watch streams, as a view does that equals the last one.
    #[cfg(test)]
    pub(super) fn wake(&self) {
        self.0.changes.send_replace(());
    }

    /// Drops the view and the deltas. A client that resumes from a cursor gets a gap.
    fn forget(&self) {
        let mut ring = self.lock();
        ring.latest = None;
        ring.clear();
    }

    fn lock(&self) -> MutexGuard<'_, Ring> {
        self.0.ring.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ring {
    /// Returns true if the latest view is at least as new as the given snapshot.
    fn shows(&self, (present, at): &(Weak<Snapshot>, Instant)) -> bool {
        self.of.as_ref().is_some_and(|(of, begun)| of.ptr_eq(present) || begun >= at)
    }

    fn push(&mut self, line: Bytes) {
        self.bytes += line.len();
        self.lines.push_back(line);
        while self.lines.len() > RING_LINES || self.bytes > RING_BYTES {
            let Some(oldest) = self.lines.pop_front() else { break };
            self.bytes -= oldest.len();
        }
    }

    fn clear(&mut self) {
        self.lines.clear();
        self.bytes = 0;
    }
}

/// Serializes one line of a watch stream, with the resources that it reports.
pub(crate) fn text(line: &WatchLine, resources: Option<&[ResourceView]>) -> Option<Bytes> {
    let message = WithResources { released: line, resources };
    let text = executor_util::json_lines::encode(&message).map(Bytes::from);
    text.inspect_err(|error| tracing::error!(%error, "cannot serialize a watch line")).ok()
}

/// Waits until there is a client. Returns false if the driver stops first.
async fn wait_for_clients(
    watched: &mut watch::Receiver<usize>,
    published: &mut watch::Receiver<Arc<Snapshot>>,
) -> bool {
    loop {
        if *watched.borrow_and_update() > 0 {
            return true;
        }
        let is_gone = tokio::select! {
            gone = watched.changed() => gone.is_err(),
            gone = published.changed() => gone.is_err(),
        };
        if is_gone {
            return false;
        }
    }
}

/// Waits until there have been no clients for `KEPT_FOR`.
async fn wait_until_unused(watched: &mut watch::Receiver<usize>) {
    loop {
        // This cannot fail: the caller holds the feed, which owns the sender.
        drop(watched.wait_for(|n| *n == 0).await);
        if timeout(KEPT_FOR, watched.wait_for(|n| *n > 0)).await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::sync::{Arc, Weak};

    use axum::body::Bytes;
    use tokio::time::Instant;

    use super::{Feed, Next, PERIOD_MIN, RING_BYTES, RING_LINES, Subscription};
    use driver_protocol::RunView;

    fn view() -> Arc<RunView> {
        let view = serde_json::json!({
            "schema": 1, "run": "local", "uuid": "07070707-0707-0707-0707-070707070707",
            "driver": null, "generation": 0, "pass": 0, "at": 0, "state": "converged", "want": 0,
            "ready": 0, "due": null, "ribbon_len": 0, "file": null, "groups": [], "nodes": [],
            "holds": [], "passes": [], "events": [], "orphans": [], "providers": [],
        });
        Arc::new(serde_json::from_value(view).unwrap())
    }

    /// A subscription that accepts any view as its first.
    pub(in crate::server::watch) fn client(feed: &Feed) -> Subscription {
        Subscription { feed: feed.clone(), from: (Weak::new(), Instant::now() - PERIOD_MIN) }
    }

    /// A feed with `n` deltas of `size` bytes each.
    fn filled_feed(n: usize, size: usize) -> Feed {
        let feed = Feed::new("1".to_owned());
        let mut ring = feed.lock();
        ring.latest = Some(view());
        ring.of = Some((Weak::new(), Instant::now()));
        for _ in 0..n {
            ring.push(Bytes::from(vec![b'x'; size]));
            ring.seq += 1;
        }
        drop(ring);
        feed
    }

    #[test]
    fn a_client_that_falls_behind_gets_a_gap() {
        let (more, kept) = (RING_LINES + 88, u64::try_from(RING_LINES).unwrap());
        let feed = filled_feed(more, 10);
        let newest = u64::try_from(more).unwrap();
        assert!(matches!(feed.next(&client(&feed), Some(newest)), Next::Wait));
        assert!(
            matches!(feed.next(&client(&feed), Some(newest - 1)), Next::Line(at, _) if at == newest)
        );
        let oldest = newest - kept;
        assert!(
            matches!(feed.next(&client(&feed), Some(oldest)), Next::Line(at, _) if at == oldest + 1)
        );
        assert!(matches!(feed.next(&client(&feed), Some(oldest - 1)), Next::Gap));
        assert!(matches!(feed.next(&client(&feed), None), Next::Snapshot(at, ..) if at == newest));
        assert_eq!(feed.parse_cursor(&feed.cursor(oldest)), Some(oldest));
        assert_eq!(feed.parse_cursor(&feed.cursor(newest + 1)), None);
        assert_eq!(feed.parse_cursor("2.1"), None);
    }

    #[test]
    fn a_ring_is_bounded_in_bytes() {
        let feed = filled_feed(20, RING_BYTES / 4);
        assert!(feed.lock().bytes <= RING_BYTES && feed.lock().lines.len() == 4);
        assert!(matches!(feed.next(&client(&feed), Some(15)), Next::Gap));
        let feed = filled_feed(3, RING_BYTES + 1);
        assert!(matches!(feed.next(&client(&feed), Some(2)), Next::Gap), "a snapshot is no larger");
        assert_eq!(feed.lock().bytes, 0);
    }

    /// A stale first view would make `levelhead wait` return too early.
    #[test]
    fn a_new_client_never_starts_with_a_stale_view() {
        let feed = filled_feed(3, 10);
        feed.lock().of = None;
        assert!(matches!(feed.next(&client(&feed), None), Next::Wait));
        feed.lock().of = Some((Weak::new(), Instant::now()));
        assert!(matches!(feed.next(&client(&feed), None), Next::Snapshot(3, ..)));
    }
}
