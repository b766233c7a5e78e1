//! The client for the control API, over a Unix socket or TLS.

use std::{path::PathBuf, sync::Arc, time::Duration};

use axum::body::{Body, Bytes};
use driver_protocol::{RefusalCode, ReleaseView, health::not_leader};
use http_body_util::BodyExt as _;
use hyper::{Method, Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use reconciler_core::id::PlanHash;
use serde::de::DeserializeOwned;

use super::{
    error::{CallError, RequestError},
    leader::Candidates,
    tls::{Credentials, Remote, RemoteError},
    transport::{Target, timed_out},
};
use crate::wire::ReleaseCall;

/// The timeout of a request. It is longer than the server's long-poll wait.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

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
            return Ok(self.find_leader().await.map(drop)?);
        }
        let standby = tokio::time::timeout(REQUEST_TIMEOUT, self.standby()).await;
        let standby = standby.map_err(|_late| timed_out(&self.target))??;
        standby.map_or(Ok(()), |it| Err(not_leader(it.leader.as_ref()).into()))
    }

    /// True if the driver responds, and has listed every provider.
    #[doc(hidden)]
    pub async fn is_ready(&self) -> bool {
        self.fetch(Method::GET, "/v1/ready", Body::empty()).await.is_ok()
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
            return Ok(self.change("/v1/release", &call).await?);
        }
        Ok(self.post("/v1/release", &call).await?)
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
    ) -> Result<T, RequestError> {
        Ok(serde_json::from_slice(&self.fetch(method, path, body).await?)
            .map_err(CallError::Answer)?)
    }

    pub(super) async fn fetch(
        &self,
        method: Method,
        path: &str,
        body: Body,
    ) -> Result<Bytes, RequestError> {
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
        let mut error = RequestError::refused(&bytes);
        if let RequestError::Refused(refusal) = &mut error
            && refusal.code == RefusalCode::NoRoute
        {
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
