//! Connects to a driver, through its Unix socket or over the network.

use std::{fmt, io, path::PathBuf, time::Duration};

use tokio::{
    io::{AsyncRead, AsyncWrite},
    time::Instant,
};
use tokio_rustls::rustls;

use super::{
    error::CallError,
    tls::{Remote, explain_tls_error},
};
use crate::server::unix_socket;

/// How long a starting driver may take between locking the run and opening its socket.
const STARTUP_WAIT: Duration = Duration::from_secs(3);
/// The delay between connection attempts.
const CONNECT_PERIOD: Duration = Duration::from_millis(50);

/// A Unix or TLS stream.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// The address of a driver.
#[derive(Clone, Debug)]
pub(crate) enum Target {
    /// A Unix socket on this machine.
    Socket(PathBuf),
    /// A TLS listener.
    Remote(Box<Remote>),
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(path) => path.display().fmt(f),
            Self::Remote(remote) => remote.fmt(f),
        }
    }
}

impl Target {
    /// Connects. Retries briefly for a local driver, which may still be starting.
    pub(crate) async fn connect(&self) -> Result<Box<dyn Duplex>, CallError> {
        let deadline = Instant::now() + STARTUP_WAIT;
        loop {
            let tried = match self {
                Self::Socket(path) => unix_socket::connect(path)
                    .await
                    .map(|stream| Box::new(stream) as Box<dyn Duplex>),
                Self::Remote(remote) => {
                    remote.connect().await.map(|stream| Box::new(stream) as Box<dyn Duplex>)
                }
            };
            match tried {
                Ok(stream) => return Ok(stream),
                Err(error) if self.is_starting(&error) && Instant::now() < deadline => {
                    tokio::time::sleep(CONNECT_PERIOD).await;
                }
                Err(source) => return Err(self.failed(source)),
            }
        }
    }

    /// Converts a connection error, separating TLS failures from an unreachable driver.
    fn failed(&self, source: io::Error) -> CallError {
        let place = self.to_string();
        let tls = source.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
        match tls.map(explain_tls_error) {
            Some(why) => CallError::Untrusted { place, why },
            None => CallError::Socket { place, source },
        }
    }

    /// Returns true if the error could mean that a local driver has not opened its socket yet.
    fn is_starting(&self, error: &io::Error) -> bool {
        match self {
            Self::Socket(_) => {
                matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused)
            }
            Self::Remote(_) => false,
        }
    }
}

/// The error for a driver that accepted the connection but did not respond in time.
pub(crate) fn timed_out(target: &Target) -> CallError {
    let text = "the driver accepted the connection but did not respond";
    let source = io::Error::new(io::ErrorKind::TimedOut, text);
    CallError::Socket { place: target.to_string(), source }
}
