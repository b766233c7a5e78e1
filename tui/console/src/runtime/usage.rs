//! Asks the driver for the nodes' usage at intervals, but only while the screen shows it.

use std::{future::pending, pin::Pin, sync::Arc, time::Duration};

use driver_protocol::{
    UsageView,
    query::{self, Queryable},
};
use tokio::time::{Instant, sleep_until, timeout};
use tui_model::model::Model;

/// The interval for a small fleet.
const INTERVAL: Duration = Duration::from_secs(2);
/// The interval per node for a large fleet, which limits the driver to 500 readings a second.
const INTERVAL_PER_NODE: Duration = Duration::from_millis(2);
/// The shortest interval after a failure. A driver of release 0.1 refuses every request.
const RETRY: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_mins(1);

type Request = Pin<Box<dyn Future<Output = Option<UsageView>> + Send>>;

/// A driver that answers the queries which the console polls.
pub trait Polled:
    Queryable<query::Usage> + Queryable<query::Cost> + Queryable<query::Drivers>
{
}

impl<T> Polled for T where
    T: Queryable<query::Usage> + Queryable<query::Cost> + Queryable<query::Drivers>
{
}

/// The source of usage readings. At most one request is in flight.
#[doc(hidden)]
pub struct UsageFeed {
    client: Option<Arc<dyn Polled>>,
    due: Instant,
    request: Option<Request>,
}

impl UsageFeed {
    /// Creates a feed. Without a client it never yields a reading.
    pub fn new(client: Option<Arc<dyn Polled>>) -> Self {
        Self { client, due: Instant::now(), request: None }
    }

    /// A feed of the same driver's cost.
    pub(crate) fn cost_feed(&self) -> super::cost::CostFeed {
        super::cost::CostFeed::new(self.client.clone().map(|client| client as _))
    }

    /// A feed of the same driver's leader and standbys.
    pub(super) fn drivers_feed(&self) -> super::drivers::DriversFeed {
        super::drivers::DriversFeed::new(self.client.clone().map(|client| client as _))
    }

    /// Waits for the next reading, which is `None` if the request failed. It waits forever if the
    /// screen has no place for one. Cancelling this keeps the request in flight.
    pub(crate) async fn next(&mut self, model: &Model) -> Option<UsageView> {
        let Some(client) = self.client.as_ref().filter(|_| model.wants_usage()) else {
            self.request = None;
            return pending().await;
        };
        let request = self.request.get_or_insert_with(|| {
            let (client, due) = (client.clone(), self.due);
            Box::pin(async move {
                sleep_until(due).await;
                timeout(TIMEOUT, client.ask(query::Usage)).await.ok()?.ok()
            })
        });
        let usage = request.await;
        let nodes = model.live.as_ref().map_or(0, |view| view.nodes.len());
        let scaled = INTERVAL_PER_NODE.saturating_mul(u32::try_from(nodes).unwrap_or(u32::MAX));
        self.due = Instant::now() + scaled.max(if usage.is_some() { INTERVAL } else { RETRY });
        self.request = None;
        usage
    }
}
