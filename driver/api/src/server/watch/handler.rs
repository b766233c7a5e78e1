//! `GET /v1/watch`: streams one snapshot and then deltas, until the client disconnects.

use std::{convert::Infallible, sync::Arc, time::Duration};

use axum::{
    body::{Body, Bytes},
    extract::{Query, State, rejection::QueryRejection},
    http::header,
    response::{IntoResponse as _, Response},
};
use driver_controller::clock::Clock;
use driver_protocol::{RefusalKind, WatchLine, refusal::refuse};
use executor_util::task::{self, spawn_blocking};
use http_body_util::channel::{Channel, Sender};
use tokio::time::{Instant, timeout_at};

use super::broadcast::{Feed, Next, Subscription, text};
use crate::{
    server::{counters::ApiCounters, response::Refused, serve::Api},
    wire::WatchQuery,
};

/// The heartbeat interval, which lets both sides notice a broken connection.
const ALIVE_PERIOD: Duration = Duration::from_secs(5);

/// The gap reason for a cursor that cannot be resumed.
const UNKNOWN_CURSOR: &str =
    "the cursor is too old or comes from another driver, so changes were missed";
/// The gap reason for a client that reads too slowly.
const FELL_BEHIND: &str = "the client fell behind, so changes were missed";

pub(crate) async fn watch(
    State(api): State<Api>,
    query: Result<Query<WatchQuery>, QueryRejection>,
) -> Result<Response, Refused> {
    let Query(query) = query.map_err(|bad| refuse(RefusalKind::Invalid, bad.body_text()))?;
    let present = api.handle.published().borrow().clone();
    let Some(subscription) = api.feed.subscribe(&present) else {
        return Err(refuse(RefusalKind::Busy, "too many open watches").into());
    };
    let (sender, body) = Channel::<Bytes>::new(1);
    let start = match query.cursor.as_deref().map(|cursor| api.feed.parse_cursor(cursor)) {
        None => Start::Snapshot,
        Some(Some(seen)) => Start::After(seen),
        Some(None) => Start::UnknownCursor,
    };
    let watcher = WatchStream {
        sender,
        feed: api.feed,
        counters: api.counters,
        clock: api.clock,
        subscription,
    };
    #[expect(clippy::disallowed_methods, reason = "the task ends with its connection or the feed")]
    task::spawn(watcher.run(start));
    let kind = [(header::CONTENT_TYPE, "application/x-ndjson")];
    Ok((kind, Body::new(body)).into_response())
}

/// The starting point of a watch.
#[derive(Clone, Copy, Debug)]
enum Start {
    /// No cursor: start with a snapshot.
    Snapshot,
    /// Resume after the view with this sequence number.
    After(u64),
    /// An unknown cursor: report a gap, then send a snapshot.
    UnknownCursor,
}

struct WatchStream {
    sender: Sender<Bytes, Infallible>,
    feed: Feed,
    counters: Arc<ApiCounters>,
    clock: Clock,
    subscription: Subscription,
}

impl WatchStream {
    /// Streams until the client disconnects or the driver is shutting down.
    async fn run(mut self, start: Start) {
        self.counters.watchers.inc();
        // `None` means that the client disconnected, which is how most watches end.
        let (None | Some(())) = self.stream(start).await;
        self.counters.watchers.dec();
        drop(self.subscription);
    }

    async fn stream(&mut self, start: Start) -> Option<()> {
        let mut changes = self.feed.changes();
        let mut seen = None;
        match start {
            Start::Snapshot => {}
            Start::After(view) => seen = Some(view),
            Start::UnknownCursor => self.gap(UNKNOWN_CURSOR).await?,
        }
        // A new view may equal the last one. That sends nothing, and must not delay the heartbeat.
        let mut alive_at = Instant::now() + ALIVE_PERIOD;
        loop {
            changes.mark_unchanged();
            match self.feed.next(&self.subscription, seen) {
                Next::Line(seq, line) => {
                    self.sender.send_data(line).await.ok()?;
                    seen = Some(seq);
                }
                Next::Snapshot(seq, view, resources) => {
                    let cursor = self.feed.cursor(seq);
                    let made = spawn_blocking(move || {
                        let view = Box::new(Arc::unwrap_or_clone(view));
                        let resources = (!resources.is_empty()).then_some(&*resources);
                        text(&WatchLine::Snapshot { cursor, view }, resources)
                    });
                    self.sender.send_data(made.await.ok()??).await.ok()?;
                    seen = Some(seq);
                }
                Next::Gap => {
                    self.gap(FELL_BEHIND).await?;
                    seen = None;
                }
                Next::Wait => {
                    if timeout_at(alive_at, changes.changed()).await.is_ok() {
                        continue;
                    }
                    self.line(&WatchLine::Alive { at: (self.clock)() }).await?;
                }
                Next::End => {
                    let why = "the driver is shutting down".to_owned();
                    return self.line(&WatchLine::End { why }).await;
                }
            }
            alive_at = Instant::now() + ALIVE_PERIOD;
        }
    }

    async fn gap(&mut self, why: &str) -> Option<()> {
        self.counters.gaps.inc();
        self.line(&WatchLine::Gap { why: why.to_owned() }).await
    }

    async fn line(&mut self, line: &WatchLine) -> Option<()> {
        self.sender.send_data(text(line, None)?).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;
    use reconciler_core::time::Timestamp;
    use tokio::time::sleep;

    use super::{super::broadcast::tests::client, *};

    #[tokio::test(start_paused = true)]
    async fn views_without_a_change_do_not_delay_the_heartbeat() {
        let feed = Feed::new("1".to_owned());
        let (sender, mut body) = Channel::<Bytes>::new(1);
        let watch = WatchStream {
            sender,
            feed: feed.clone(),
            counters: Arc::default(),
            clock: Arc::new(|| Timestamp::ZERO),
            subscription: client(&feed),
        };
        let unchanged_views = async {
            for _ in 0..10 {
                sleep(ALIVE_PERIOD / 2).await;
                feed.wake();
            }
        };
        let first = tokio::select! {
            frame = body.frame() => frame.unwrap().unwrap().into_data().unwrap(),
            () = watch.run(Start::Snapshot) => panic!("the watch has ended"),
            () = unchanged_views => panic!("no heartbeat was sent"),
        };
        assert!(matches!(serde_json::from_slice(&first).unwrap(), WatchLine::Alive { .. }));
    }
}
