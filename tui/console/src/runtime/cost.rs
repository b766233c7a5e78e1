//! Asks the driver for the run's cost: after a change, and at intervals while that moves.

use std::{future::pending, pin::Pin, sync::Arc, time::Duration};

use driver_protocol::{
    CostView,
    query::{self, Queryable},
};
use reconciler_core::id::{Generation, PassNumber};
use tokio::time::{Instant, sleep_until, timeout};
use tui_model::model::Model;

const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(10);

type Client = Arc<dyn Queryable<query::Cost>>;
/// Yields `None` if the request fails.
type Request = Pin<Box<dyn Future<Output = Option<Reading>> + Send>>;
type Reading = Option<CostView>;

/// The source of cost readings. At most one request is in flight.
pub(crate) struct CostFeed {
    client: Option<Client>,
    due: Instant,
    /// The state of the run at the last request.
    asked: Option<(Generation, PassNumber)>,
    request: Option<Request>,
}

impl CostFeed {
    /// Creates a feed. Without a client it never yields a reading.
    pub(crate) fn new(client: Option<Client>) -> Self {
        Self { client, due: Instant::now(), asked: None, request: None }
    }

    /// Waits for the next reading. After a failure, that is the one on screen. Cancelling this keeps
    /// the request in flight.
    pub(crate) async fn next(&mut self, model: &Model) -> Reading {
        let state = model.live.as_ref().map(|view| (view.generation, view.pass));
        let is_wanted = state != self.asked || model.cost.is_some() || self.request.is_some();
        let Some(client) = self.client.as_ref().filter(|_| is_wanted && !model.paused) else {
            return pending().await;
        };
        let request = self.request.get_or_insert_with(|| {
            let (client, due) = (client.clone(), self.due);
            self.asked = state;
            Box::pin(async move {
                sleep_until(due).await;
                timeout(TIMEOUT, client.ask(query::Cost)).await.ok()?.ok()
            })
        });
        let reading = request.await;
        (self.due, self.request) = (Instant::now() + INTERVAL, None);
        reading.unwrap_or_else(|| model.cost.clone())
    }
}
