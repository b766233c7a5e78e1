//! Brings what a driver shows to a console: the newest wins, and how the link stands is told with it.

use std::{sync::Arc, time::Duration};

use driver::{
    Clock, DriverClient, Watcher,
    api::{CallError, Seen},
    system_clock,
    view::{RefusalKind, RunView, VIEW_SCHEMA},
};
use reconciler_core::time::Timestamp;
use tokio::{
    sync::{Notify, watch},
    time::{sleep, timeout},
};

use crate::{
    cli::output::exit::chain,
    console::{
        Backoff,
        runtime::connection::{LinkState, Lost, Retry},
    },
};

/// Least time between two snapshots: more would not be seen.
const SNAPSHOT_PERIOD: Duration = Duration::from_millis(33);
/// A driver elsewhere says something at least every five seconds; one that missed two of these may be stuck.
const LAG: Duration = Duration::from_secs(12);

/// Feeds a console until it is gone. `reconnect_now` has it come to the driver anew at once.
pub(crate) async fn feed(
    link: DriverClient,
    shown: watch::Sender<LinkState>,
    reconnect_now: Arc<Notify>,
) {
    let watcher = link.look();
    let backoff = Backoff::new(u64::from(std::process::id()));
    let (clock, last_contact) = (system_clock(), system_clock()());
    let newest = None;
    let mut feed = Feed {
        link,
        shown,
        reconnect_now,
        watcher,
        backoff,
        clock,
        newest,
        last_contact,
        lost: None,
    };
    while feed.step().await {}
}

struct Feed {
    link: DriverClient,
    shown: watch::Sender<LinkState>,
    reconnect_now: Arc<Notify>,
    watcher: Watcher,
    backoff: Backoff,
    clock: Clock,
    newest: Option<Arc<RunView>>,
    /// When the driver was last heard.
    last_contact: Timestamp,
    /// Since when it is not to be reached.
    lost: Option<Timestamp>,
}

/// What comes next.
enum FeedEvent {
    Seen(Result<Seen, CallError>),
    Silence,
    Reconnect,
}

impl Feed {
    /// One thing that is new; false once nobody looks any more.
    async fn step(&mut self) -> bool {
        match self.next_event().await {
            FeedEvent::Reconnect => {
                self.watcher = self.link.look();
                self.backoff.reset();
                true
            }
            FeedEvent::Silence => {
                let lags = matches!(*self.shown.borrow(), LinkState::Lagging(_));
                lags || self.shown.send(LinkState::Lagging(self.last_contact)).is_ok()
            }
            // The screen shows the present, whatever was missed.
            FeedEvent::Seen(Ok(Seen::Gap(why))) => {
                tracing::debug!(why, "the console missed changes");
                true
            }
            FeedEvent::Seen(Ok(Seen::Alive)) => self.alive(),
            FeedEvent::Seen(Ok(Seen::View(view))) if view.schema != VIEW_SCHEMA => {
                let why = format!(
                    "its views have the form {}, this console reads {VIEW_SCHEMA}",
                    view.schema
                );
                self.retry(why, true, false).await
            }
            FeedEvent::Seen(Ok(Seen::View(view))) => self.live(view).await,
            FeedEvent::Seen(Err(error)) => {
                let refused = matches!(
                    &error,
                    CallError::Refused(refusal) if refusal.kind == RefusalKind::Forbidden
                );
                let incompatible = matches!(&error, CallError::Answer(_));
                self.retry(chain(&error), incompatible, refused).await
            }
        }
    }

    async fn next_event(&mut self) -> FeedEvent {
        // A driver in this process has no heart that beats beside it.
        let lag = if matches!(self.link, DriverClient::Attached(_)) { LAG } else { Duration::MAX };
        tokio::select! {
            seen = timeout(lag, self.watcher.next()) => seen.map_or(FeedEvent::Silence, FeedEvent::Seen),
            () = self.reconnect_now.notified() => FeedEvent::Reconnect,
        }
    }

    async fn live(&mut self, view: Arc<RunView>) -> bool {
        self.backoff.reset();
        (self.lost, self.last_contact) = (None, (self.clock)());
        self.newest = Some(Arc::clone(&view));
        if self.shown.send(LinkState::Live(view)).is_err() {
            return false;
        }
        sleep(SNAPSHOT_PERIOD).await;
        true
    }

    /// It is there, and nothing is new: after a silence that is news.
    fn alive(&mut self) -> bool {
        self.last_contact = (self.clock)();
        let lags = matches!(*self.shown.borrow(), LinkState::Lagging(_));
        match self.newest.clone().filter(|_| lags) {
            Some(newest) => self.shown.send(LinkState::Live(newest)).is_ok(),
            None => true,
        }
    }

    /// Says that the link is lost and when it is tried again, and waits for that.
    async fn retry(&mut self, why: String, incompatible: bool, refused: bool) -> bool {
        let now = (self.clock)();
        let since = *self.lost.get_or_insert(now);
        let (nth, wait) = self.backoff.next(refused || incompatible);
        let millis = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let at = Timestamp::from_millis(now.as_millis().saturating_add(millis));
        let lost = Lost { incompatible, retry: Some(Retry { nth, at }), ..Lost::new(since, why) };
        if self.shown.send(LinkState::Lost(lost)).is_err() {
            return false;
        }
        tokio::select! {
            () = sleep(wait) => {}
            () = self.reconnect_now.notified() => self.backoff.reset(),
        }
        if incompatible {
            // What it says is to be read from its beginning.
            self.watcher = self.link.look();
        }
        true
    }
}
