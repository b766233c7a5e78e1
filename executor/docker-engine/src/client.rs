//! The client for one Docker Engine: lazy connection, API version negotiation, deadlines and error
//! mapping.

use std::{future::Future, sync::Arc, time::Instant};

use bollard::{
    Docker,
    errors::Error,
    models::{ContainerInspectResponse, ContainerSummary},
};
use tokio::sync::Mutex;

use super::{
    decode,
    transport::{ConnectError, Transport},
    version::{self, ApiVersion},
};
use crate::{Platform, error::EngineError, host::Host};

/// A Docker Engine. The first request connects to it.
#[derive(Debug)]
pub struct Engine {
    pub host: Host,
    session: Mutex<Option<Arc<Session>>>,
}

/// The result of version negotiation.
#[derive(Debug)]
struct Session {
    transport: Transport,
    client: Docker,
    platform: Option<Platform>,
}

impl Engine {
    pub fn new(host: Host) -> Self {
        Self { host, session: Mutex::default() }
    }

    /// Runs `call` until `limit`. A request that timed out may still take effect.
    pub async fn call<T, F>(
        &self,
        limit: Instant,
        call: impl FnOnce(Docker) -> F + Send,
    ) -> Result<T, EngineError>
    where
        F: Future<Output = Result<T, Error>> + Send,
    {
        self.with_session(limit, |session| call(session.client.clone())).await
    }

    /// The client, for streams that have no deadline.
    pub async fn client(&self) -> Result<Docker, EngineError> {
        Ok(self.session().await?.client.clone())
    }

    /// The platform that the engine runs natively, if it reports one.
    pub async fn platform(&self, limit: Instant) -> Result<Option<Platform>, EngineError> {
        self.with_session(limit, |session| async move { Ok(session.platform.clone()) }).await
    }

    /// Lists the containers that match `filters`, stopped ones included.
    ///
    /// A malformed entry loses its unreadable fields and does not affect the other entries.
    pub async fn list_containers(
        &self,
        filters: &serde_json::Value,
        limit: Instant,
    ) -> Result<Vec<ContainerSummary>, EngineError> {
        let path = format!("/containers/json?all=true&filters={}", escaped(&filters.to_string()));
        decode::listing(&self.get(path, limit).await?)
    }

    /// Inspects a container by its id or name.
    pub async fn inspect_container(
        &self,
        id: &str,
        limit: Instant,
    ) -> Result<ContainerInspectResponse, EngineError> {
        decode::inspection(self.get(format!("/containers/{}/json", escaped(id)), limit).await?)
    }

    /// One reading of a container's statistics. Without `one-shot` the engine waits for a second.
    pub async fn container_stats(
        &self,
        id: &str,
        limit: Instant,
    ) -> Result<serde_json::Value, EngineError> {
        let path = format!("/containers/{}/stats?stream=false&one-shot=true", escaped(id));
        self.get(path, limit).await
    }

    pub async fn get(
        &self,
        path: String,
        limit: Instant,
    ) -> Result<serde_json::Value, EngineError> {
        self.with_session(limit, |session| async move { session.transport.get(&path).await }).await
    }

    pub async fn post(
        &self,
        path: &str,
        body: &serde_json::Value,
        limit: Instant,
    ) -> Result<serde_json::Value, EngineError> {
        self.with_session(limit, |session| async move { session.transport.post(path, body).await })
            .await
    }

    /// Connects to the streams of a container that has a terminal. They are not framed.
    pub async fn attach(
        &self,
        id: &str,
        detach_keys: &str,
        limit: Instant,
    ) -> Result<hyper::upgrade::Upgraded, EngineError> {
        let path = format!(
            "/containers/{}/attach?stream=1&stdin=1&stdout=1&stderr=1&detachKeys={}",
            escaped(id),
            escaped(detach_keys)
        );
        self.with_session(limit, |session| async move { session.transport.upgrade(&path).await })
            .await
    }

    /// Lists the networks whose name contains `name`.
    pub async fn list_networks(
        &self,
        name: &str,
        limit: Instant,
    ) -> Result<serde_json::Value, EngineError> {
        let filters = serde_json::json!({ "name": [name] }).to_string();
        self.get(format!("/networks?filters={}", escaped(&filters)), limit).await
    }

    async fn with_session<T, F>(
        &self,
        limit: Instant,
        call: impl FnOnce(Arc<Session>) -> F + Send,
    ) -> Result<T, EngineError>
    where
        F: Future<Output = Result<T, Error>> + Send,
    {
        let limit = tokio::time::Instant::from_std(limit);
        let session = tokio::time::timeout_at(limit, self.session()).await;
        let session = session.unwrap_or_else(|_late| {
            Err(EngineError::Unreachable(format!("{} does not respond", self.host)))
        })?;
        let left = limit.saturating_duration_since(tokio::time::Instant::now());
        let error = match executor_kit::pause::timeout(left, call(session)).await {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(error)) => EngineError::from(error),
            Err(_late) => return Err(EngineError::TimedOut),
        };
        if version::is_rejected(&error) {
            // The engine was upgraded or downgraded. It did nothing, and the next request
            // negotiates again.
            *self.session.lock().await = None;
            return Err(EngineError::Unreachable(error.message()));
        }
        Err(error)
    }

    async fn session(&self) -> Result<Arc<Session>, EngineError> {
        let mut known = self.session.lock().await;
        if let Some(session) = known.as_ref() {
            return Ok(Arc::clone(session));
        }
        let unreachable = |error: Error| EngineError::Unreachable(with_causes(&error));
        let unversioned = Transport::new(self.host.clone());
        let server = unversioned.get("/version").await.map_err(unreachable)?;
        let transport = unversioned.with_version(ApiVersion::negotiate(&server));
        let client = transport.client().map_err(unreachable)?;
        let text = |field: &str| server.get(field).and_then(serde_json::Value::as_str);
        let platform = Platform::new(text("Os"), text("Arch"));
        Ok(Arc::clone(known.insert(Arc::new(Session { transport, client, platform }))))
    }
}

impl From<Error> for EngineError {
    fn from(error: Error) -> Self {
        if let Error::DockerResponseServerError { status_code, message } = error {
            return Self::Refused { status: status_code, message };
        }
        if ConnectError::is_cause_of(&error) {
            Self::Unreachable(with_causes(&error))
        } else if matches!(error, Error::RequestTimeoutError) {
            Self::TimedOut
        } else {
            Self::BadResponse(with_causes(&error))
        }
    }
}

/// An error and its causes on one line.
fn with_causes(error: &Error) -> String {
    let mut text = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(next) = cause {
        let message = next.to_string();
        if !text.contains(&message) {
            text = format!("{text}: {message}");
        }
        cause = next.source();
    }
    text
}

/// Percent-encodes a path segment or a query value.
fn escaped(text: &str) -> String {
    let encode = |byte: u8| match byte {
        b'-' | b'.' | b'_' => char::from(byte).to_string(),
        _ if byte.is_ascii_alphanumeric() => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(encode).collect()
}
