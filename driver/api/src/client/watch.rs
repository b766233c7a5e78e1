//! The client side of `GET /v1/watch`. It applies the streamed changes to a local view of the run.

use std::{sync::Arc, time::Duration};

use axum::body::Body;
use driver_protocol::{ResourceView, RunView, WatchLine, released, resource::ResourcesField};
use executor_util::task;
use http_body_util::BodyExt as _;
use hyper::{Method, StatusCode, body::Incoming};
use hyper_util::rt::TokioIo;
use tokio::time::timeout;

use super::{
    error::{CallError, RequestError},
    http::Client,
    leader::RETRY_PAUSE,
    send::FAILOVERS_MAX,
    transport::timed_out,
};
use crate::server::watch::view_cache::ViewCache;

/// The driver sends a line at least every five seconds, so this much silence means that it is gone
/// or stuck.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(20);

/// An item from a watch.
#[derive(Clone, Debug)]
pub enum Update {
    /// The current state of the run.
    View(Arc<RunView>),
    /// Some changes were missed, for the given reason. A full view follows.
    Gap(String),
    /// The leader was lost. The next item comes from its successor.
    Failover,
    /// A heartbeat: nothing has changed.
    Alive,
}

impl Update {
    /// Describes a [`Self::Failover`].
    pub const FAILOVER: &str = "lost the leader; waiting for the next one";
}

/// An item from a watch.
#[derive(Clone, Debug)]
pub enum Seen {
    /// The current state of the run.
    View(Arc<released::RunView>),
    /// Some changes were missed, for the given reason. A full view follows.
    Gap(String),
    /// A heartbeat: nothing has changed.
    Alive,
}

impl From<Update> for Seen {
    fn from(update: Update) -> Self {
        match update {
            Update::View(view) => Self::View(Arc::new(Arc::unwrap_or_clone(view).into())),
            Update::Gap(why) => Self::Gap(why),
            Update::Failover => Self::Gap(Update::FAILOVER.to_owned()),
            Update::Alive => Self::Alive,
        }
    }
}

impl Seen {
    /// True if the leader was lost. The next item comes from its successor.
    pub fn is_failover(&self) -> bool {
        // tidy: reads a released type that has no other field for it
        matches!(self, Self::Gap(why) if why == Update::FAILOVER)
    }
}

/// A watch on a driver in another process.
#[derive(Debug)]
pub struct Watch {
    client: Client,
    body: Option<Incoming>,
    /// Received bytes that have not been parsed yet.
    buffer: Vec<u8>,
    cursor: Option<String>,
    views: ViewCache,
    resources: Vec<ResourceView>,
}

impl Watch {
    /// Creates a watch. It connects on the first call to `next`.
    pub fn new(client: Client) -> Self {
        Self {
            client,
            body: None,
            buffer: Vec::new(),
            cursor: None,
            views: ViewCache::default(),
            resources: Vec::new(),
        }
    }

    pub fn resources(&self) -> &[ResourceView] {
        &self.resources
    }

    /// Returns the next item. After an error, the next call reconnects and resumes from the last
    /// cursor.
    ///
    /// # Errors
    ///
    /// Fails if the driver cannot be reached, stays silent for too long, or shuts down.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future loses no data.
    pub async fn next(&mut self) -> Result<Update, CallError> {
        let seen = self.read().await;
        let Err(error) = &seen else { return seen };
        let was_open = self.body.take().is_some();
        self.buffer.clear();
        if self.client.lost_connection(error) && was_open {
            self.cursor = None;
            return Ok(Update::Failover);
        }
        seen
    }

    async fn read(&mut self) -> Result<Update, CallError> {
        loop {
            if let Some(seen) = self.take_lines()? {
                return Ok(seen);
            }
            if self.body.is_none() {
                let body = self.connect().await?;
                self.body = Some(body);
            }
            let Some(body) = &mut self.body else { continue };
            let frame = match self.client.while_leading(timeout(SILENCE_MAX, body.frame())).await? {
                Err(_late) => return Err(timed_out(self.client.target())),
                Ok(None) => return Err(self.closed("the driver closed the watch")),
                Ok(Some(frame)) => frame.map_err(CallError::Broken)?,
            };
            if let Ok(bytes) = frame.into_data() {
                self.buffer.extend_from_slice(&bytes);
            }
        }
    }

    /// Parses all complete lines in the buffer, merging consecutive changes into one view.
    fn take_lines(&mut self) -> Result<Option<Update>, CallError> {
        let mut is_new = false;
        let mut taken = 0;
        let buffer = std::mem::take(&mut self.buffer);
        while let Some(len) = buffer[taken..].iter().position(|byte| *byte == b'\n') {
            let line = &buffer[taken..taken + len];
            let added = serde_json::from_slice::<ResourcesField>(line);
            let resources = added.map_err(CallError::Answer)?.resources;
            match serde_json::from_slice(line).map_err(CallError::Answer)? {
                WatchLine::Snapshot { cursor, view } => {
                    self.resources = resources.unwrap_or_default();
                    self.cursor = Some(cursor);
                    self.views.reset(*view);
                    is_new = true;
                }
                WatchLine::Delta { cursor, delta } => {
                    if let Some(resources) = resources {
                        self.resources = resources;
                    }
                    self.cursor = Some(cursor);
                    is_new |= self.views.apply(*delta);
                }
                // Return the earlier changes first, and leave this line for the next call.
                WatchLine::Gap { .. } | WatchLine::End { .. } | WatchLine::Alive { .. }
                    if is_new =>
                {
                    break;
                }
                WatchLine::Gap { why } => {
                    self.buffer = buffer[taken + len + 1..].to_vec();
                    return Ok(Some(Update::Gap(why)));
                }
                WatchLine::Alive { .. } => {
                    self.buffer = buffer[taken + len + 1..].to_vec();
                    return Ok(Some(Update::Alive));
                }
                WatchLine::End { why } => return Err(self.closed(&why)),
            }
            taken += len + 1;
        }
        self.buffer = buffer[taken..].to_vec();
        Ok(self.views.newest().filter(|_| is_new).cloned().map(Update::View))
    }

    fn closed(&self, why: &str) -> CallError {
        let source = std::io::Error::new(std::io::ErrorKind::ConnectionAborted, why);
        CallError::Socket { place: self.client.target().to_string(), source }
    }

    /// Opens the stream, resuming from the cursor if there is one.
    async fn connect(&mut self) -> Result<Incoming, CallError> {
        let path = match &self.cursor {
            Some(cursor) => format!("/v1/watch?cursor={cursor}"),
            None => "/v1/watch".to_owned(),
        };
        let (leader, body) = self.client.stream(&path).await?;
        self.client = leader;
        Ok(body)
    }
}

impl Client {
    /// Requests `path`. Returns the client for the leader, and the body as it arrives.
    #[doc(hidden)]
    pub async fn stream(&self, path: &str) -> Result<(Self, Incoming), RequestError> {
        let mut failovers = 0;
        loop {
            let leader = Box::pin(self.leader()).await?;
            let opened = leader.while_leading(Box::pin(leader.open(path))).await;
            match opened.unwrap_or_else(|error| Err(error.into())) {
                Err(error) if leader.lost_leader(&error) && failovers < FAILOVERS_MAX => {}
                opened => return Ok((leader, opened?)),
            }
            failovers += 1;
            tokio::time::sleep(RETRY_PAUSE * failovers).await;
        }
    }

    async fn open(&self, path: &str) -> Result<Incoming, RequestError> {
        let stream = self.target().connect().await?;
        let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (mut sender, connection) = handshake.map_err(CallError::Broken)?;
        #[expect(
            clippy::disallowed_methods,
            reason = "the task ends when the response body is dropped"
        )]
        task::spawn(async move {
            if let Err(error) = connection.await {
                tracing::debug!(%error, "stream connection failed");
            }
        });
        let request = self.request(Method::GET, path, Body::empty())?;
        let response = timeout(SILENCE_MAX, sender.send_request(request)).await;
        let response = response.map_err(|_late| timed_out(self.target()))?;
        let response = response.map_err(CallError::Broken)?;
        if response.status() == StatusCode::OK {
            return Ok(response.into_body());
        }
        let bytes = response.into_body().collect().await.map_err(CallError::Broken)?.to_bytes();
        Err(RequestError::refused(&bytes))
    }
}
