//! The client for the control API, over a Unix socket or TLS.

use std::{path::PathBuf, sync::Arc, time::Duration};

use axum::body::{Body, Bytes};
use driver_protocol::{
    AcceptedView, Change, CostView, Drivers, Edit, EventsView, ExplainView, LimitsView, Moment,
    OutputView, PastView, PlanView, Refusal, RefusalKind, ReleaseView, ResourceView, RunView,
    consent::Consent,
    cost::run::CostBody,
    health::{DriversBody, not_leader},
    refusal::refuse,
    requester::Requester,
    resource::ResourcesField,
};
use http_body_util::BodyExt as _;
use hyper::{Method, Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use reconciler_core::id::{Generation, LogicalNodeId, PassNumber, PlanHash};
use serde::de::DeserializeOwned;

use super::{
    error::CallError,
    leader::Candidates,
    tls::{Credentials, Remote, RemoteError},
    transport::{Target, timed_out},
};
use crate::wire::{ApplyCall, PlanCall, PullsBody, ReleaseCall};

/// The timeout of a request. It is longer than the server's long-poll wait.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

impl CallError {
    /// Parses the body of an error response.
    pub(crate) fn refused(body: &[u8]) -> Self {
        match serde_json::from_slice::<Refusal>(body) {
            Ok(refusal) => refusal.into(),
            Err(error) => Self::Answer(error),
        }
    }
}

/// A client for a driver in another process.
#[derive(Clone, Debug)]
pub struct Client {
    pub(super) target: Target,
    /// Set if there are several drivers. `target` is then one of them.
    pub(super) candidates: Option<Arc<Candidates>>,
}

impl Client {
    /// Creates a client for the driver at `socket`. Each request opens its own connection.
    pub fn new(socket: impl Into<PathBuf>) -> Self {
        Self { target: Target::Socket(socket.into()), candidates: None }
    }

    /// Creates a client for the driver at `url`, such as `https://host:7700`.
    ///
    /// # Errors
    ///
    /// Fails if the URL is invalid or the credentials cannot be loaded.
    pub fn remote(url: &str, credentials: &Credentials) -> Result<Self, RemoteError> {
        let target = Target::Remote(Box::new(Remote::new(url, credentials)?));
        Ok(Self { target, candidates: None })
    }

    pub(crate) const fn target(&self) -> &Target {
        &self.target
    }

    /// Checks that the driver responds.
    ///
    /// # Errors
    ///
    /// Fails if it does not, or is a standby.
    pub async fn answers(&self) -> Result<(), CallError> {
        if self.candidates.is_some() {
            return self.find_leader().await.map(drop);
        }
        let standby = tokio::time::timeout(REQUEST_TIMEOUT, self.standby()).await;
        let standby = standby.map_err(|_late| timed_out(&self.target))??;
        standby.map_or(Ok(()), |it| Err(not_leader(it.leader.as_ref()).into()))
    }

    /// Returns the state of the run. With `after`, waits up to ten seconds for a later pass that
    /// did some work.
    ///
    /// # Errors
    ///
    /// Fails if the driver does not respond.
    pub async fn snapshot(&self, after: Option<PassNumber>) -> Result<RunView, CallError> {
        let path = match after {
            Some(pass) => format!("/v1/snapshot?after={pass}"),
            None => "/v1/snapshot".to_owned(),
        };
        self.get(&path).await
    }

    /// Returns the run's volumes, networks and services.
    ///
    /// # Errors
    ///
    /// Fails if the driver does not respond.
    pub async fn resources(&self) -> Result<Vec<ResourceView>, CallError> {
        match self.get::<ResourcesField>("/v1/resources").await {
            Ok(body) => Ok(body.resources.unwrap_or_default()),
            // A driver of release 0.1 has neither the route nor resources.
            Err(CallError::Refused(refusal)) if refusal.kind == RefusalKind::Invalid => {
                Ok(Vec::new())
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the orphans with their age and cost.
    ///
    /// # Errors
    ///
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn orphans(&self) -> Result<driver_protocol::OrphansView, CallError> {
        self.get("/v1/orphans").await
    }

    /// Returns the hourly price, the spend and the limits, or `None` for a run that has none.
    ///
    /// # Errors
    ///
    /// Fails if the driver does not respond.
    pub async fn cost(&self) -> Result<Option<CostView>, CallError> {
        match self.get::<CostBody>("/v1/cost").await {
            // A driver of release 0.1 has neither the route nor prices.
            Err(CallError::Refused(refusal)) if refusal.kind == RefusalKind::Invalid => Ok(None),
            body => Ok(body?.cost),
        }
    }

    #[doc(hidden)]
    pub async fn limits(&self) -> Result<LimitsView, CallError> {
        match self.get("/v1/limits").await {
            // A driver of release 0.1 has neither the route nor limits.
            Err(CallError::Refused(it)) if it.kind == RefusalKind::Invalid => {
                Ok(LimitsView::default())
            }
            limits => limits,
        }
    }

    /// Explains the state of a slot, or of every slot in a group.
    ///
    /// # Errors
    ///
    /// Fails if the slot or group does not exist, or the driver does not respond.
    pub async fn explain(&self, subject: &str) -> Result<Vec<ExplainView>, CallError> {
        check_subject(subject)?;
        let path = format!("/v1/explain?subject={subject}");
        self.get(&path).await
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
        check_subject(subject)?;
        let moment = match moment {
            Moment::Pass(pass) => format!("pass={pass}"),
            Moment::Time(time) => format!("time={}", time.as_millis()),
        };
        let path = format!("/v1/explain/past?subject={subject}&{moment}");
        self.get(&path).await
    }

    /// Returns the latest workload output that the agent of `slot` reported.
    ///
    /// # Errors
    ///
    /// Fails if the slot has no connected agent, or the driver does not respond.
    pub async fn output(&self, slot: &LogicalNodeId) -> Result<OutputView, CallError> {
        self.get(&format!("/v1/output?slot={slot}")).await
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
        let after = after.map_or_else(String::new, |cursor| format!("&after={cursor}"));
        let path = format!("/v1/events?limit={limit}&wait={wait}{after}");
        self.get(&path).await
    }

    /// Returns the plan for `edit` without applying it.
    ///
    /// # Errors
    ///
    /// Fails if the driver refuses the request or does not respond.
    pub async fn plan(&self, edit: Edit) -> Result<PlanView, CallError> {
        self.plan_change(edit.into()).await
    }

    #[doc(hidden)]
    pub async fn plan_change(&self, change: Change) -> Result<PlanView, CallError> {
        let Change { edit, delete_volumes, fleet, override_maintenance, .. } = change;
        self.post("/v1/plan", &PlanCall { edit, delete_volumes, fleet, override_maintenance }).await
    }

    /// Applies `edit` if its plan still has the given `hash`.
    ///
    /// # Errors
    ///
    /// Fails if the driver refuses the request or does not respond.
    pub async fn apply(
        &self,
        edit: Edit,
        hash: PlanHash,
        source: Requester,
    ) -> Result<Generation, CallError> {
        Ok(self.accept(edit, Consent::to(hash), source).await?.generation)
    }

    /// Applies `edit` if `consent` covers its current plan.
    ///
    /// # Errors
    ///
    /// Fails if the driver refuses the request or does not respond.
    pub async fn accept(
        &self,
        edit: Edit,
        consent: Consent,
        source: Requester,
    ) -> Result<AcceptedView, CallError> {
        self.accept_change(edit.into(), consent, source).await
    }

    #[doc(hidden)]
    pub async fn accept_change(
        &self,
        Change { edit, delete_volumes, fleet, override_maintenance, .. }: Change,
        Consent { hash, since }: Consent,
        source: Requester,
    ) -> Result<AcceptedView, CallError> {
        let call =
            ApplyCall { edit, delete_volumes, fleet, override_maintenance, hash, since, source };
        self.change("/v1/apply", &call).await
    }

    #[doc(hidden)]
    pub async fn pulls(&self) -> Result<Vec<executor_plugin::PullProgress>, CallError> {
        Ok(self.get::<PullsBody>("/v1/pulls").await?.pulls)
    }

    #[doc(hidden)]
    pub async fn hosts(&self) -> Result<Vec<driver_protocol::HostView>, CallError> {
        let body: driver_protocol::hosts::HostsBody = self.get("/v1/hosts").await?;
        Ok(body.hosts)
    }

    #[doc(hidden)]
    pub async fn drivers(&self) -> Result<Option<Drivers>, CallError> {
        match self.get::<DriversBody>("/v1/drivers").await {
            // A driver of release 0.1 has neither the route nor standbys.
            Err(CallError::Refused(refusal)) if refusal.kind == RefusalKind::Invalid => Ok(None),
            body => Ok(body?.drivers),
        }
    }

    #[doc(hidden)]
    pub async fn maintenance(&self) -> Result<Option<driver_protocol::MaintenanceView>, CallError> {
        type Reply = driver_protocol::maintenance::MaintenanceBody;
        match self.get::<Reply>("/v1/maintenance").await {
            // A driver of release 0.1 has neither the route nor windows.
            Err(CallError::Refused(refusal)) if refusal.kind == RefusalKind::Invalid => Ok(None),
            body => Ok(body?.maintenance),
        }
    }

    #[doc(hidden)]
    pub async fn usage(&self) -> Result<driver_protocol::UsageView, CallError> {
        self.get("/v1/usage").await
    }

    /// Previews the release of a hold, or performs it if `confirm` is the preview's hash.
    ///
    /// # Errors
    ///
    /// Fails if the driver refuses the request or does not respond.
    pub async fn release(
        &self,
        subject: String,
        confirm: Option<PlanHash>,
    ) -> Result<ReleaseView, CallError> {
        let call = ReleaseCall { subject, confirm };
        if call.confirm.is_some() {
            return self.change("/v1/release", &call).await;
        }
        self.post("/v1/release", &call).await
    }

    /// Builds a request with the headers that the driver expects.
    pub(crate) fn request(
        &self,
        method: Method,
        path: &str,
        body: Body,
    ) -> Result<Request<Body>, CallError> {
        let (host, token) = match &self.target {
            Target::Socket(_) => ("levelhead".to_owned(), None),
            Target::Remote(remote) => (remote.authority(), remote.token()),
        };
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::HOST, host)
            .header(header::CONTENT_TYPE, "application/json");
        if let Some(token) = token {
            request = request.header(header::AUTHORIZATION, token);
        }
        request.body(body).map_err(CallError::Call)
    }

    pub(super) async fn exchange<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Body,
    ) -> Result<T, CallError> {
        serde_json::from_slice(&self.fetch(method, path, body).await?).map_err(CallError::Answer)
    }

    pub(super) async fn fetch(
        &self,
        method: Method,
        path: &str,
        body: Body,
    ) -> Result<Bytes, CallError> {
        let stream = self.target.connect().await?;
        let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (mut sender, connection) = handshake.map_err(CallError::Broken)?;
        let request = self.request(method, path, body)?;
        let reply = async move {
            let response = sender.send_request(request).await?;
            let status = response.status();
            Ok((status, response.into_body().collect().await?.to_bytes()))
        };
        let (status, bytes) = drive(connection, reply).await.map_err(CallError::Broken)?;
        if status == StatusCode::OK {
            return Ok(bytes);
        }
        Err(CallError::refused(&bytes))
    }
}

fn check_subject(subject: &str) -> Result<(), CallError> {
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '-';
    if !subject.chars().all(plain) {
        // Such a name cannot exist, and would need escaping in the URL.
        let message = format!("there is no slot or group `{subject}`");
        return Err(refuse(RefusalKind::Invalid, message).into());
    }
    Ok(())
}

/// Polls the connection until the response is complete.
async fn drive<T>(
    connection: impl Future<Output = hyper::Result<()>>,
    reply: impl Future<Output = hyper::Result<T>>,
) -> hyper::Result<T> {
    let mut connection = std::pin::pin!(connection);
    let mut reply = std::pin::pin!(reply);
    tokio::select! {
        reply = &mut reply => reply,
        broken = &mut connection => {
            broken?;
            reply.await
        }
    }
}
