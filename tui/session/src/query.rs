//! Answers a verb's queries: through the run's driver or, if none is running, from the journal.

use std::{io, sync::Arc, time::Duration};

use checkpoint::etcd::Cluster;
use driver_api::{CallError, Client, RequestError, query::Answer};
use driver_client::{OfflineError, OfflineSource};
use driver_controller::StartMode;
use driver_protocol::{Refusal, RefusalKind, ResourceView, query};

use crate::{context::Context, driver_gone::is_gone, output::exit::Failure, ping};

/// An answer, or the refusal of an invalid query, such as one for an unknown group.
type Checked<T> = Result<Result<T, Refusal>, Failure>;

impl Context {
    /// Answers `query`. A running driver gets one request.
    pub async fn query<Q: Answer>(&self, query: Q) -> Result<Q::Answer, Failure> {
        Ok(self.try_query(query).await??)
    }

    /// Like [`Self::query`], for a verb with its own message for an invalid query.
    pub async fn try_query<Q: Answer>(&self, query: Q) -> Checked<Q::Answer> {
        match Box::pin(self.ask_driver(&query)).await? {
            Some(answer) => checked(answer),
            None => self.answer_offline(query, self.cluster().ok().flatten()).await,
        }
    }

    /// Like [`Self::try_query`], for a query that only reads the journal's history. Only a remote
    /// driver is asked, so it also works while the local one does not respond.
    pub async fn query_history<Q: Answer>(&self, query: Q) -> Checked<Q::Answer> {
        match &self.remote {
            Some(remote) => checked(remote.client.query(query).await),
            None => self.answer_offline(query, None).await,
        }
    }

    /// The run's volumes, networks and services, with complete suggested commands.
    pub async fn resources(&self) -> Result<Vec<ResourceView>, Failure> {
        Ok(self.hints.resources(self.query(query::Resources).await?))
    }

    /// Returns `None` if no driver is running.
    async fn ask_driver<Q: Answer>(
        &self,
        query: &Q,
    ) -> Result<Option<Result<Q::Answer, RequestError>>, Failure> {
        if let Some(remote) = &self.remote {
            return Ok(Some(remote.client.query(query.clone()).await));
        }
        if !self.is_driven()? {
            return Ok(None);
        }
        let client = Client::new(self.paths.socket());
        match ping::if_slow(&self.paths, &client, client.query(query.clone())).await? {
            // The driver is starting or exiting.
            Err(error) if is_gone(&error) && !is_timeout(&error) => {
                self.query_driver(async |link| link.query(query.clone()).await).await
            }
            answer => Ok(Some(answer)),
        }
    }

    async fn answer_offline<Q: Answer>(
        &self,
        query: Q,
        cluster: Option<Cluster>,
    ) -> Checked<Q::Answer> {
        let options = self.options(StartMode::Waiting, Duration::ZERO);
        let mut source = Box::new(OfflineSource::new(&options));
        source.file = Some(&self.loaded.shape);
        source.cluster = cluster;
        source.sampler = Arc::clone(&self.sampler);
        match Box::pin(query.answer(&*source)).await {
            Err(OfflineError::Refused(refusal)) => checked(Err(Refusal::from(refusal).into())),
            answer => Ok(Ok(answer?)),
        }
    }
}

fn checked<T>(answer: Result<T, RequestError>) -> Checked<T> {
    match answer {
        Err(RequestError::Refused(refusal)) if refusal.kind == RefusalKind::Invalid => {
            Ok(Err(refusal))
        }
        answer => Ok(Ok(answer?)),
    }
}

fn is_timeout(error: &RequestError) -> bool {
    matches!(error, RequestError::Failed(CallError::Socket { source, .. }) if source.kind() == io::ErrorKind::TimedOut)
}
