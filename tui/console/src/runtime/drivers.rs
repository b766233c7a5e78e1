//! Asks the driver for the leader and the standbys at intervals.

use std::{error::Error, future::pending, pin::Pin, sync::Arc, time::Duration};

use driver_protocol::{
    Drivers,
    query::{self, Queryable},
};
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(1);

type Client = Arc<dyn Queryable<query::Drivers>>;
type Reading = Result<Option<Drivers>, Box<dyn Error + Send + Sync>>;
type Request = Pin<Box<dyn Future<Output = Reading> + Send>>;

/// The source of readings. It stops once it finds that the run is not in etcd.
pub(crate) struct DriversFeed(Option<(Client, Request)>);

impl DriversFeed {
    /// Creates a feed. Without a client it never yields a reading.
    pub(crate) fn new(client: Option<Client>) -> Self {
        Self(client.map(|client| (client.clone(), ask(client, Duration::ZERO))))
    }

    /// Waits for the next reading. Cancelling this keeps the request in flight.
    pub(crate) async fn next(&mut self) -> Drivers {
        while let Some((client, request)) = &mut self.0 {
            let reading = request.as_mut().await;
            *request = ask(client.clone(), INTERVAL);
            match reading {
                Ok(Some(drivers)) => return drivers,
                Ok(None) => self.0 = None,
                Err(error) => tracing::debug!(%error, "cannot list the drivers"),
            }
        }
        pending().await
    }
}

fn ask(client: Client, pause: Duration) -> Request {
    Box::pin(async move {
        sleep(pause).await;
        client.ask(query::Drivers).await
    })
}
