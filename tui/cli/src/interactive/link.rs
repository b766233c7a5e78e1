//! The console's access to its run: through a driver or, while there is none, through the journal.
//!
//! Without a driver it takes no lock and writes nothing. Only a confirmed plan starts one.

use std::{convert::Infallible, error::Error, sync::Arc, time::Duration};

use driver_api::{Client, RequestError, query::Answer};
use driver_client::{DriverClient, LogStream, Offline, OfflineSource};
use driver_controller::{Options, StartMode};
use driver_mailbox::{message::StopReason, usage::sampler::UsageSampler};
use driver_protocol::{
    Accepted, Change, Consent, Edit, LogQuery, Plan, Refusal, RefusalKind, Requester,
    query::Queryable, refusal::refuse,
};
use executor_plugin::BoxFuture;
use executor_secret::written;
use tokio::sync::{mpsc, watch};
use tui_project::lookup;
use tui_session::{attach::Session, context::Context, output::exit::Failure};

use super::{edits, local_access::refused};

/// How often the console checks whether the run has a driver.
const SEARCH_PERIOD: Duration = Duration::from_millis(500);

#[derive(Clone)]
pub(crate) struct Link {
    context: Arc<Context>,
    driver: watch::Sender<Option<DriverClient>>,
    /// Shared by all reads without a driver, so that the command of a secret does not run for each.
    options: Arc<Options>,
    sampler: Arc<UsageSampler>,
    pace: Duration,
    /// Takes the driver that this console has started.
    started: mpsc::UnboundedSender<Session>,
}

impl Link {
    pub(crate) fn new(
        context: &Arc<Context>,
        driver: Option<DriverClient>,
        pace: Duration,
        started: mpsc::UnboundedSender<Session>,
    ) -> Self {
        Self {
            context: Arc::clone(context),
            driver: watch::Sender::new(driver),
            options: Arc::new(context.options(StartMode::Waiting, Duration::ZERO)),
            sampler: Arc::default(),
            pace,
            started,
        }
    }

    pub(crate) fn driver(&self) -> Option<DriverClient> {
        self.driver.borrow().clone()
    }

    /// The driver, for an action that cannot work without one.
    pub(crate) fn require_driver(&self) -> Result<DriverClient, Refusal> {
        self.driver().ok_or_else(|| {
            refuse(RefusalKind::Invalid, "this needs a driver").with_hint("levelhead driver -d")
        })
    }

    /// True if the driver runs in this process.
    pub(crate) fn has_own_driver(&self) -> bool {
        matches!(self.driver(), Some(DriverClient::Embedded(_)))
    }

    /// Reports each time that a driver comes or goes.
    pub(crate) fn changes(&self) -> watch::Receiver<Option<DriverClient>> {
        self.driver.subscribe()
    }

    /// Follows the drivers of other commands, so that a run whose driver was killed is shown as
    /// unsupervised. With `--attach`, the console cannot tell that from a lost connection.
    pub(crate) async fn search(&self) -> Infallible {
        if self.context.remote.is_some() || self.has_own_driver() {
            return std::future::pending().await;
        }

        loop {
            tokio::time::sleep(SEARCH_PERIOD).await;

            // The next read reports a state directory that cannot be read.
            let is_driven = self.context.is_driven().unwrap_or(false);
            self.driver.send_if_modified(|driver| {
                let is_own = matches!(driver, Some(DriverClient::Embedded(_)));
                if is_own || driver.is_some() == is_driven {
                    return false;
                }

                let socket = self.context.paths.socket();
                *driver = is_driven.then(|| DriverClient::Attached(Client::new(socket)));
                true
            });
        }
    }

    pub(crate) async fn query<Q: Answer>(&self, query: Q) -> Result<Q::Answer, RequestError> {
        if let Some(driver) = self.driver() {
            return driver.query(query).await;
        }

        let mut source = Box::new(OfflineSource::new(&self.options));
        source.sampler = Arc::clone(&self.sampler);
        Ok(Box::pin(query.answer(&*source)).await.map_err(refused)?)
    }

    /// Fails if a driver on another machine leads the run. This machine's journal is then behind.
    pub(crate) fn check_unsupervised(&self) -> Result<(), Refusal> {
        self.context.check_may_lead().map_err(refused)
    }

    pub(crate) async fn logs(&self, query: LogQuery) -> Result<LogStream, RequestError> {
        if let Some(driver) = self.driver() {
            return Ok(driver.logs(query).await?);
        }

        let offline = Offline::open(&self.context.paths).map_err(refused)?;
        offline.expect_secrets(&self.options.secrets);
        self.options.secrets.hide(written::in_shape(&self.context.loaded.shape));
        Ok(offline.logs(Options::clone(&self.options), query).map_err(Refusal::from)?)
    }

    /// Plans `change` without changing anything.
    pub(crate) async fn propose(&self, change: Change) -> Result<Plan, RequestError> {
        if let Some(driver) = self.driver() {
            return driver.propose(change).await;
        }

        let context = self.current().map_err(refused)?;
        let options = context.options(StartMode::Waiting, Duration::ZERO);
        let offline = Offline::open(&context.paths).map_err(refused)?;
        Ok(Box::pin(offline.propose(&options, change)).await.map_err(refused)?)
    }

    /// Applies a plan. Without a driver, this console supervises the run from then on.
    pub(crate) async fn confirm(
        &self,
        change: Change,
        consent: Consent,
        source: Requester,
    ) -> Result<Accepted, RequestError> {
        // Otherwise the next driver would go back to the earlier conversion of the project.
        if matches!(change.edit, Edit::File { .. }) {
            lookup::keep_preview().map_err(refused)?;
        }

        if let Some(driver) = self.driver() {
            return driver.confirm(change, consent, source).await;
        }

        // It only observes until it has accepted the plan.
        let context = self.current().map_err(refused)?;
        let session =
            Session::of_viewer(&context, StartMode::Waiting, self.pace).map_err(refused)?;
        self.driver.send_replace(Some(session.link.clone()));

        let accepted = session.link.confirm(change, consent, source).await;
        if accepted.is_ok() {
            // Nobody receives it only if the console is exiting.
            drop(self.started.send(session));
            return accepted;
        }

        // A driver that does nothing would hold the lock, and make the run look supervised.
        self.driver.send_replace(None);
        if let Err(failure) = session.close(StopReason::Done).await {
            tracing::warn!(error = failure.message, "the console's driver did not stop in order");
        }
        accepted
    }

    /// The run with the providers that its file has now.
    fn current(&self) -> Result<Arc<Context>, Failure> {
        if edits::is_here(&self.context) {
            Ok(Arc::new(self.context.reloaded()?))
        } else {
            Ok(Arc::clone(&self.context))
        }
    }
}

impl<Q: Answer> Queryable<Q> for Link {
    fn ask(&self, query: Q) -> BoxFuture<'_, Result<Q::Answer, Box<dyn Error + Send + Sync>>> {
        Box::pin(async { Ok(self.query(query).await?) })
    }
}
