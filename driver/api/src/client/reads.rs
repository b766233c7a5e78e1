//! Sends queries over HTTP, and has the public method for each released one.

use driver_protocol::{
    CostView, EventsView, Moment, OrphansView, OutputView, PastView, RefusalCode, RefusalKind,
    ResourceView, RunView, TraceView,
    query::{self, Query},
    refusal::refuse,
    released,
};
use reconciler_core::id::{LogicalNodeId, PassNumber};

use super::{
    error::{CallError, RequestError},
    http::Client,
    old_driver,
};

impl Client {
    /// Returns the driver's answer to `query`.
    #[doc(hidden)]
    pub async fn query<Q: Query>(&self, query: Q) -> Result<Q::Answer, RequestError> {
        let parameters = serde_urlencoded::to_string(&query)
            .map_err(|error| refuse(RefusalKind::Invalid, error.to_string()))?;
        let body = self.response(Q::PATH, &parameters).await?;
        Ok(Q::decode(&body).map_err(CallError::Answer)?)
    }

    async fn response(&self, path: &str, parameters: &str) -> Result<Vec<u8>, RequestError> {
        let separator = if parameters.is_empty() { "" } else { "?" };
        match self.get(&format!("{path}{separator}{parameters}")).await {
            Err(error) if error.code() == Some(&RefusalCode::NoRoute) => {
                old_driver::response(self, path).await?.ok_or(error)
            }
            body => Ok(body?.into()),
        }
    }

    /// Returns the state of the run. With `after`, waits up to ten seconds for a later pass that
    /// did some work.
    ///
    /// # Errors
    ///
    /// Fails if the driver does not respond.
    pub async fn snapshot(
        &self,
        after: Option<PassNumber>,
    ) -> Result<released::RunView, CallError> {
        self.run_view(after).await.map(Into::into)
    }

    #[doc(hidden)]
    pub async fn run_view(&self, after: Option<PassNumber>) -> Result<RunView, CallError> {
        let parameters = after.map(|pass| format!("after={pass}")).unwrap_or_default();
        query::Run::decode(&self.response(query::Run::PATH, &parameters).await?)
            .map_err(CallError::Answer)
    }

    /// Returns the run's volumes, networks and services.
    ///
    /// # Errors
    ///
    /// Fails if the driver does not respond.
    pub async fn resources(&self) -> Result<Vec<ResourceView>, CallError> {
        Ok(self.query(query::Resources).await?)
    }

    /// Returns the orphans with their age and cost.
    ///
    /// # Errors
    ///
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn orphans(&self) -> Result<OrphansView, CallError> {
        Ok(self.query(query::Orphans).await?)
    }

    /// Returns the hourly price, the spend and the limits, or `None` for a run that has none.
    ///
    /// # Errors
    ///
    /// Fails if the driver does not respond.
    pub async fn cost(&self) -> Result<Option<CostView>, CallError> {
        Ok(self.query(query::Cost).await?)
    }

    /// Explains the state of a slot, or of every slot in a group.
    ///
    /// # Errors
    ///
    /// Fails if the slot or group does not exist, or the driver does not respond.
    pub async fn explain(&self, subject: &str) -> Result<Vec<released::ExplainView>, CallError> {
        let views = self.query(query::Explain { subject: subject.to_owned() }).await?;
        Ok(views.into_iter().map(Into::into).collect())
    }

    /// Describes a slot, or every slot in a group, as it was at `moment`.
    ///
    /// # Errors
    ///
    /// Fails if the history does not cover them, or the driver does not respond.
    pub async fn explain_past(
        &self,
        subject: &str,
        moment: Moment,
    ) -> Result<Vec<PastView>, CallError> {
        Ok(self.query(query::ExplainPast::new(subject, moment)).await?)
    }

    /// Returns the latest workload output that the agent of `slot` reported.
    ///
    /// # Errors
    ///
    /// Fails if the slot has no connected agent, or the driver does not respond.
    pub async fn output(&self, slot: &LogicalNodeId) -> Result<OutputView, CallError> {
        Ok(self.query(query::Output { slot: slot.clone() }).await?)
    }

    /// Returns the journal events after a cursor, or the newest ones. With `wait`, waits up to ten
    /// seconds for an event.
    ///
    /// # Errors
    ///
    /// Fails if the cursor belongs to another run, or the driver does not respond.
    pub async fn events(
        &self,
        after: Option<&str>,
        limit: u32,
        wait: bool,
    ) -> Result<EventsView, CallError> {
        Ok(self
            .query(query::Events { after: after.map(str::to_owned), limit: Some(limit), wait })
            .await?)
    }

    /// Like [`read_trace`](driver_controller::read_trace), from the driver's journal.
    ///
    /// # Errors
    /// Fails if there is no such operation, or if the driver does not respond.
    pub async fn trace(&self, which: Option<&str>) -> Result<TraceView, CallError> {
        Ok(self.query(query::Trace { operation: which.map(str::to_owned) }).await?)
    }
}
