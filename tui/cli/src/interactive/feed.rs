//! Sends the run's latest view, and the state of the connection, to the console.

use std::{sync::Arc, time::Duration};

use driver_api::{CallError, Update};
use driver_client::{DriverClient, Watcher};
use driver_controller::{Clock, system_clock};
use driver_protocol::{RefusalKind, ResourceView, RunView, VIEW_SCHEMA, query};
use reconciler_core::time::Timestamp;
use tokio::{
    sync::{Notify, watch},
    time::{sleep, timeout},
};
use tui_console::Backoff;
use tui_model::connection::{Connection, Lost, Retry};
use tui_session::output::exit::chain;

use super::link::Link;

/// Minimum time between two snapshots, about one frame.
const SNAPSHOT_PERIOD: Duration = Duration::from_millis(33);
/// An attached driver sends a heartbeat every five seconds. After two missed ones it may be stuck.
const LAG: Duration = Duration::from_secs(12);
/// How often the nodes of a run without a driver are inspected.
const INSPECTION_PERIOD: Duration = Duration::from_secs(5);

/// The console's ends of the feed. Notifying `reconnect_now` forces a reconnect.
#[derive(Clone)]
pub(crate) struct Outlets {
    pub(crate) shown: watch::Sender<Connection>,
    pub(crate) resources: watch::Sender<Vec<ResourceView>>,
    pub(crate) reconnect_now: Arc<Notify>,
}

/// Feeds the console until it closes.
pub(crate) async fn feed(link: Link, outlets: Outlets) {
    let mut drivers = link.changes();
    loop {
        let feeding = async {
            match link.driver() {
                Some(driver) => of_driver(driver, outlets.clone()).await,
                None => of_journal(&link, &outlets).await,
            }
        };
        tokio::select! {
            biased;
            Ok(()) = drivers.changed() => {}
            () = Box::pin(feeding) => return,
        }
    }
}

/// Shows what `status` does for a run without a driver.
async fn of_journal(link: &Link, outlets: &Outlets) {
    let mut last_read = system_clock()();
    loop {
        let status = match link.check_unsupervised() {
            Ok(()) => link.query(query::Status).await,
            Err(refusal) => Err(refusal.into()),
        };
        let connection = match status {
            Ok(status) => {
                last_read = system_clock()();
                outlets.resources.send_replace(status.resources);
                Connection::Live(Arc::new(status.view))
            }
            Err(error) => Connection::Lost(Lost::new(last_read, chain(&error))),
        };
        if outlets.shown.send(connection).is_err() {
            return;
        }

        drop(timeout(INSPECTION_PERIOD, outlets.reconnect_now.notified()).await);
    }
}

async fn of_driver(link: DriverClient, Outlets { shown, resources, reconnect_now }: Outlets) {
    let watcher = link.watch();
    let backoff = Backoff::new(u64::from(std::process::id()));
    let (clock, last_contact) = (system_clock(), system_clock()());
    let newest = None;
    let mut feed = Feed {
        link,
        shown,
        resources,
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
    shown: watch::Sender<Connection>,
    resources: watch::Sender<Vec<ResourceView>>,
    reconnect_now: Arc<Notify>,
    watcher: Watcher,
    backoff: Backoff,
    clock: Clock,
    newest: Option<Arc<RunView>>,
    last_contact: Timestamp,
    /// The time at which the connection was lost.
    lost: Option<Timestamp>,
}

enum FeedEvent {
    Update(Result<Update, CallError>),
    Silence,
    Reconnect,
}

impl Feed {
    /// Handles one event. Returns false once the console has closed.
    async fn step(&mut self) -> bool {
        match self.next_event().await {
            FeedEvent::Reconnect => {
                self.watcher = self.link.watch();
                self.backoff.reset();
                true
            }
            FeedEvent::Silence => self.shown.send(Connection::Lagging(self.last_contact)).is_ok(),
            FeedEvent::Update(Ok(Update::Failover)) => {
                self.retry(Update::FAILOVER.into(), false, false).await
            }
            // The console shows only the latest view, so a gap is harmless.
            FeedEvent::Update(Ok(Update::Gap(why))) => {
                tracing::debug!(why, "the console missed changes");
                true
            }
            FeedEvent::Update(Ok(Update::Alive)) => self.alive(),
            FeedEvent::Update(Ok(Update::View(view))) if view.schema != VIEW_SCHEMA => {
                let why = format!(
                    "the driver sends schema {}, but this console reads schema {VIEW_SCHEMA}",
                    view.schema
                );
                self.retry(why, true, false).await
            }
            FeedEvent::Update(Ok(Update::View(view))) => self.live(view).await,
            FeedEvent::Update(Err(error)) => {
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
        // An embedded driver sends no heartbeats. Once the link is in doubt, the watch must reach its
        // own deadlines, which are longer, to report why it failed.
        let may_lag = matches!(self.link, DriverClient::Attached(_)) && !self.is_in_doubt();
        let lag = if may_lag { LAG } else { Duration::MAX };
        tokio::select! {
            seen = timeout(lag, self.watcher.next_update()) => seen.map_or(FeedEvent::Silence, FeedEvent::Update),
            () = self.reconnect_now.notified() => FeedEvent::Reconnect,
        }
    }

    fn is_in_doubt(&self) -> bool {
        matches!(*self.shown.borrow(), Connection::Lagging(_) | Connection::Lost(_))
    }

    async fn live(&mut self, view: Arc<RunView>) -> bool {
        self.backoff.reset();
        (self.lost, self.last_contact) = (None, (self.clock)());
        self.newest = Some(Arc::clone(&view));
        self.resources.send_replace(self.watcher.resources().to_vec());
        if self.shown.send(Connection::Live(view)).is_err() {
            return false;
        }
        sleep(SNAPSHOT_PERIOD).await;
        true
    }

    /// Handles a heartbeat, which shows that the newest view is still current.
    fn alive(&mut self) -> bool {
        self.backoff.reset();
        (self.lost, self.last_contact) = (None, (self.clock)());
        match self.newest.clone().filter(|_| self.is_in_doubt()) {
            Some(newest) => self.shown.send(Connection::Live(newest)).is_ok(),
            None => true,
        }
    }

    /// Reports the lost connection and the time of the next try, then waits until then.
    async fn retry(&mut self, why: String, incompatible: bool, refused: bool) -> bool {
        let now = (self.clock)();
        let since = *self.lost.get_or_insert(now);
        let (nth, wait) = self.backoff.next(refused || incompatible);
        let millis = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let at = Timestamp::from_millis(now.as_millis().saturating_add(millis));
        let lost = Lost { incompatible, retry: Some(Retry { nth, at }), ..Lost::new(since, why) };
        if self.shown.send(Connection::Lost(lost)).is_err() {
            return false;
        }
        tokio::select! {
            () = sleep(wait) => {}
            () = self.reconnect_now.notified() => self.backoff.reset(),
        }
        if incompatible {
            // Start a new stream, so that the next view is read in full.
            self.watcher = self.link.watch();
        }
        true
    }
}
