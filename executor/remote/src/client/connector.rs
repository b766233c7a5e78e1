//! Keeps a session with a host open, from the first call on.
//!
//! Calls wait for the first attempt to connect, and for the first one after a loss. While the host
//! is known to be down they fail at once, and attempts continue in the background.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use executor_util::task;
use reconciler_model::id::Uuid;
use tokio::{sync::watch, task::AbortHandle};

use super::session::Session;
use crate::{
    link::{Link, LinkError, LinkErrorKind},
    wire::calls::Hello,
};

const BACKOFF_MIN: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(5);
/// The delay after a refused login. Frequent ones get an address banned.
const BACKOFF_DENIED: Duration = Duration::from_secs(30);

/// `None` while the outcome of an attempt is awaited.
type State = Option<Result<Arc<Session>, LinkError>>;

pub(super) struct Connector {
    link: Link,
    hello: Hello,
    state: watch::Sender<State>,
    /// The run, and the task that connects.
    started: OnceLock<(Uuid, AbortHandle)>,
}

impl Connector {
    pub(super) fn new(link: Link, hello: Hello) -> Self {
        Self { link, hello, state: watch::Sender::new(None), started: OnceLock::new() }
    }

    /// The run of the first call.
    pub(super) fn run(&self) -> Option<Uuid> {
        self.started.get().map(|(run, _)| *run)
    }

    /// The outcome of the latest attempt, without waiting.
    pub(super) fn current(&self) -> State {
        self.state.borrow().clone()
    }

    pub(super) async fn session(&self, run: Uuid) -> Result<Arc<Session>, LinkError> {
        self.wait(run, |state| state.as_ref().map_or(true, |it| it.peer.is_open())).await
    }

    /// Waits for a session, however long the host is down.
    pub(super) async fn next_session(&self, run: Uuid) -> Result<Arc<Session>, LinkError> {
        self.wait(run, |state| state.as_ref().is_ok_and(|it| it.peer.is_open())).await
    }

    async fn wait(
        &self,
        run: Uuid,
        is_wanted: impl Fn(&Result<Arc<Session>, LinkError>) -> bool + Sync,
    ) -> Result<Arc<Session>, LinkError> {
        let (own, _) = self.started.get_or_init(|| {
            let hello = Hello { run, ..self.hello.clone() };
            let task = task::spawn(keep_open(self.link.clone(), hello, self.state.clone()));
            (run, task.abort_handle())
        });
        if *own != run {
            return Err(LinkError::unusable(format!("this connection is for run {own}")));
        }
        let mut states = self.state.subscribe();
        let state = states.wait_for(|state| state.as_ref().is_some_and(&is_wanted)).await;
        state.ok().and_then(|state| state.clone()).unwrap_or_else(|| Err(closed()))
    }

    /// Connects once more, to end the hold of another journal.
    pub(super) async fn free(&self) -> Result<(), LinkError> {
        let Some(run) = self.run() else { return Ok(()) };
        Session::open(&self.link, Hello { run, frees: true, ..self.hello.clone() }).await.map(drop)
    }

    /// Closes the session for good.
    pub(super) fn stop(&self) {
        if let Some((_, task)) = self.started.get() {
            task.abort();
        }
        self.state.send_replace(Some(Err(closed())));
    }
}

impl Drop for Connector {
    fn drop(&mut self) {
        self.stop();
    }
}

fn closed() -> LinkError {
    LinkError::unreachable("the connection was closed".to_owned())
}

async fn keep_open(link: Link, mut hello: Hello, state: watch::Sender<State>) {
    let (mut backoff, mut boot) = (BACKOFF_MIN, None);
    loop {
        hello.connection.1 += 1;
        let delay = match Session::open(&link, hello.clone()).await {
            Ok((session, mut pump)) => {
                if boot.replace(session.boot.clone()).is_some_and(|boot| boot != session.boot) {
                    tracing::warn!(host = hello.host, "the host has rebooted");
                }
                state.send_replace(Some(Ok(Arc::new(session))));
                let (opened, why) = (Instant::now(), (&mut pump.0).await);
                let why = why.unwrap_or_else(Into::into);
                tracing::warn!(host = hello.host, %why, "lost the connection");
                // Calls should not wait for a host that has just been silent for long.
                let is_silent = why.kind() == std::io::ErrorKind::TimedOut;
                let text = format!("cannot reach {}: {why}", link.target());
                state.send_replace(is_silent.then(|| Err(LinkError::unreachable(text))));
                if opened.elapsed() > BACKOFF_MAX {
                    backoff = BACKOFF_MIN;
                    continue;
                }
                backoff
            }
            Err(error) => {
                let is_denied = error.kind == LinkErrorKind::Denied && backoff == BACKOFF_MAX;
                state.send_replace(Some(Err(error)));
                if is_denied { BACKOFF_DENIED } else { backoff }
            }
        };
        tokio::time::sleep(link.pause_before_retry(delay)).await;
        backoff = (backoff * 2).min(BACKOFF_MAX);
    }
}
