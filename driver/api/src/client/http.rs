//! The client for the control API, over a Unix socket or TLS.

use std::{path::PathBuf, sync::Arc, time::Duration};

use axum::body::{Body, Bytes};
use driver_protocol::{
    AcceptedView, Change, Edit, PlanView, Refusal, ReleaseView, consent::Consent,
    health::not_leader, requester::Requester,
};
use http_body_util::BodyExt as _;
use hyper::{Method, Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use reconciler_core::id::{Generation, PlanHash};
use serde::de::DeserializeOwned;

use super::{
    error::CallError,
    leader::Candidates,
    tls::{Credentials, Remote, RemoteError},
    transport::{Target, timed_out},
};
use crate::wire::{ApplyCall, PlanCall, ReleaseCall};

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
        let mut error = CallError::refused(&bytes);
        if let (StatusCode::NOT_FOUND, CallError::Refused(refusal)) = (status, &mut error) {
            refusal.hint = Some("restart the driver with this version of Levelhead".to_owned());
        }
        Err(error)
    }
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
