//! Keeps the agent connected to its driver.
//!
//! The agent reconnects with exponential backoff and jitter, so that a fleet does not reconnect all
//! at once. It rejects a driver whose fence is lower than the highest it has seen, because that
//! driver has been superseded.

use std::{
    io,
    mem::{Discriminant, discriminant},
    time::Duration,
};

use executor_util::task::SpawnBoxed as _;
use reconciler_model::id::{Fence, SessionId};
use ring::rand::{SecureRandom as _, SystemRandom};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    task::JoinSet,
    time::{Instant, interval, sleep, timeout, timeout_at},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::{
    protocol::{
        Frames, FromAgent, FromDriver, Greeting, Hello, ProbeRequest, ToAgent, Welcome, send,
    },
    settings::Settings,
};

/// Timeout for the TCP connection together with the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the other addresses may take once one has failed.
const OTHERS_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for the response to a join request. The driver may first have to journal the workload's
/// start.
const JOIN_TIMEOUT: Duration = Duration::from_mins(1);
/// The initial reconnect delay.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
/// The maximum reconnect delay.
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// Missed heartbeats after which the driver counts as unreachable.
pub(super) const BEATS_MISSED: u32 = 3;

/// An event from the connection task.
#[derive(Debug)]
pub(super) enum Event {
    /// The driver accepted the agent.
    Up {
        welcome: Welcome,
        /// Sends frames to the driver for as long as this connection lasts.
        to: UnboundedSender<FromAgent>,
    },
    /// A frame from the driver.
    Frame(ToAgent),
    /// The driver requests a probe with options.
    Probe(ProbeRequest),
    /// The driver rejected the agent, for this reason.
    Refused(String),
    /// The connection was lost.
    Down,
}

/// Why a connection failed or ended.
#[derive(Debug, thiserror::Error)]
enum ConnectionError {
    #[error("cannot reach the driver")]
    Io(#[source] io::Error),
    #[error("the driver closed the connection")]
    Closed,
    #[error("the driver did not respond in time")]
    TimedOut,
    #[error("the driver is stale: it is driver {theirs}, and the newest is {seen}")]
    Stale { theirs: Fence, seen: Fence },
    #[error("the driver rejected the agent: {0}")]
    Refused(String),
    #[error("the driver is not ready: {0}")]
    NotReady(String),
    #[error("the driver sent an unexpected response to the join request")]
    Unexpected,
}

impl From<io::Error> for ConnectionError {
    fn from(error: io::Error) -> Self {
        // A killed driver sends no `close_notify`, and the TLS error for that is confusing.
        if error.kind() == io::ErrorKind::UnexpectedEof { Self::Closed } else { Self::Io(error) }
    }
}

/// The reconnecting connection to the driver.
pub(super) struct Connection {
    settings: Settings,
    fence: Fence,
    session: Option<SessionId>,
    events: UnboundedSender<Event>,
    /// The kind of error that was logged last, so that an outage is logged once.
    last_logged: Option<Discriminant<ConnectionError>>,
}

impl Connection {
    pub(super) const fn new(settings: Settings, events: UnboundedSender<Event>) -> Self {
        let fence = settings.fence;
        Self { settings, fence, session: None, events, last_logged: None }
    }

    /// Connects and reconnects until the event receiver is dropped.
    pub(super) async fn run(mut self) {
        let mut pause = BACKOFF_MIN;
        while !self.events.is_closed() {
            let Err(error) = self.connect(&mut pause).await else { return };
            let why = Some(discriminant(&error));
            if std::mem::replace(&mut self.last_logged, why) != why {
                tracing::warn!(
                    error = chain(&error), driver = %self.settings.driver,
                    "waiting for the driver"
                );
            }
            if let ConnectionError::Refused(why) = error {
                drop(self.events.send(Event::Refused(why)));
                pause = BACKOFF_MAX;
            }
            drop(self.events.send(Event::Down));
            sleep(jittered(pause)).await;
            pause = (pause * 2).min(BACKOFF_MAX);
        }
    }

    /// Connects once and serves the connection. Returns `Ok` if the agent no longer needs it.
    async fn connect(&mut self, pause: &mut Duration) -> Result<(), ConnectionError> {
        let stream = self.reach_any().await?;
        let (read, mut write) = tokio::io::split(stream);
        let mut frames = Frames::new(read);
        let hello = Hello { session: self.session, ..self.settings.hello.clone() };
        send(&mut write, &Greeting { hello, probe_options: true, non_exhaustive: () }).await?;
        let answer = timeout(JOIN_TIMEOUT, frames.next::<ToAgent>());
        let welcome = match answer.await.map_err(|_late| ConnectionError::TimedOut)?? {
            ToAgent::Welcome(welcome) => welcome,
            ToAgent::Refused { why, again: true } => return Err(ConnectionError::NotReady(why)),
            ToAgent::Refused { why, again: false } => return Err(ConnectionError::Refused(why)),
            ToAgent::Beat | ToAgent::Taken | ToAgent::Ask { .. } => {
                return Err(ConnectionError::Unexpected);
            }
        };
        if welcome.fence < self.fence {
            return Err(ConnectionError::Stale { theirs: welcome.fence, seen: self.fence });
        }
        self.fence = welcome.fence;
        self.session = Some(welcome.session);
        (*pause, self.last_logged) = (BACKOFF_MIN, None);
        tracing::info!(driver = %self.settings.driver, fence = %self.fence, "joined the driver");
        let beat = Duration::from_millis(welcome.heartbeat_ms).max(BACKOFF_MIN);
        let (to, outgoing) = unbounded_channel();
        drop(self.events.send(Event::Up { welcome, to }));
        self.serve(&mut frames, &mut write, outgoing, beat).await
    }

    /// Tries all of the driver's addresses at once. Only a leader listens, and the machine of a
    /// former one may not answer at all.
    async fn reach_any(&self) -> io::Result<TlsStream<TcpStream>> {
        let mut tries = JoinSet::new();
        for address in self.settings.driver.split(',') {
            let (address, name) = (address.to_owned(), self.settings.name.clone());
            let connector = TlsConnector::from(std::sync::Arc::clone(&self.settings.tls));
            tries.spawn_boxed(async move {
                let stream = TcpStream::connect(address).await?;
                stream.set_nodelay(true)?;
                connector.connect(name, stream).await
            });
        }
        let mut failure = None;
        loop {
            // After a refusal, the next leader may be that very driver, so a silent one gets less time.
            let patience = if failure.is_some() { OTHERS_TIMEOUT } else { CONNECT_TIMEOUT };
            match timeout(patience, tries.join_next()).await.ok().flatten() {
                Some(Ok(Ok(stream))) => return Ok(stream),
                Some(Ok(Err(error))) => failure = Some(error),
                Some(Err(error)) => failure = Some(io::Error::other(error)),
                None => return Err(failure.unwrap_or_else(|| io::ErrorKind::TimedOut.into())),
            }
        }
    }

    async fn serve<R, W>(
        &self,
        frames: &mut Frames<R>,
        write: &mut W,
        mut outgoing: UnboundedReceiver<FromAgent>,
        beat: Duration,
    ) -> Result<(), ConnectionError>
    where
        R: AsyncRead + Unpin,
        W: AsyncWrite + Unpin,
    {
        let silence = beat * BEATS_MISSED;
        let mut beats = interval(beat);
        let mut silent_at = Instant::now() + silence;
        loop {
            let frame = tokio::select! {
                received = timeout_at(silent_at, frames.next::<FromDriver>()) => {
                    let received = received.map_err(|_late| ConnectionError::TimedOut)??;
                    silent_at = Instant::now() + silence;
                    match received {
                        FromDriver::Basic(ToAgent::Beat) => {}
                        FromDriver::Basic(received) => drop(self.events.send(Event::Frame(received))),
                        FromDriver::Probe(request) => drop(self.events.send(Event::Probe(request))),
                    }
                    continue;
                }
                outgoing = outgoing.recv() => match outgoing {
                    Some(outgoing) => outgoing,
                    None => return Ok(()),
                },
                _ = beats.tick() => FromAgent::Beat,
            };
            let sent = timeout(silence, send(write, &frame));
            sent.await.map_err(|_late| ConnectionError::TimedOut)??;
        }
    }
}

/// A random duration between half of `pause` and all of it.
fn jittered(pause: Duration) -> Duration {
    let mut byte = [0];
    // The lower bound will do if there is no randomness.
    if SystemRandom::new().fill(&mut byte).is_err() {
        return pause / 2;
    }
    pause / 2 + pause / 512 * u32::from(byte.first().copied().unwrap_or_default())
}

fn chain(error: &dyn std::error::Error) -> String {
    let cause = error.source().map_or_else(String::new, |cause| format!(": {cause}"));
    format!("{error}{cause}")
}
