//! Sends requests to the daemon in a directory.

use std::{io, path::Path, time::Duration};

use executor_os::sockets::SocketPath;
use executor_util::{atomic_file::if_found, json_lines};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    io::AsyncReadExt as _,
    net::UnixStream,
    time::{sleep, timeout},
};

use super::SOCKET;

/// A request fails if it reaches a daemon that is just exiting, so it is repeated this often.
const RETRIES: u32 = 4;
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// True if an error of `connect` proves that no daemon listens.
pub(crate) fn is_absence(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused)
}

/// Connects and sends `request`. Returns `None` if no daemon runs.
pub async fn begin(dir: &Path, request: &impl Serialize) -> io::Result<Option<UnixStream>> {
    let Some(socket) = if_found(SocketPath::new(dir, SOCKET))? else { return Ok(None) };
    let mut stream = match UnixStream::connect(&socket).await {
        Ok(stream) => stream,
        Err(error) if is_absence(&error) => return Ok(None),
        Err(error) => return Err(error),
    };
    json_lines::send(&mut stream, request).await?;
    Ok(Some(stream))
}

/// Sends `request` once, and waits for the reply without a limit. Returns `None` if no daemon runs.
pub async fn exchange<T: DeserializeOwned>(
    dir: &Path,
    request: &impl Serialize,
) -> io::Result<Option<T>> {
    let Some(mut stream) = begin(dir, request).await? else { return Ok(None) };
    // A daemon that was told to stop keeps the connection open until it is gone.
    let mut reply = Vec::new();
    stream.read_to_end(&mut reply).await?;
    Ok(Some(serde_json::from_slice(&reply)?))
}

/// Repeats a request that fails. `limit` is for all tries together.
pub async fn with_retries<T, F: Future<Output = io::Result<T>>>(
    limit: Duration,
    request: impl Fn() -> F,
) -> io::Result<T> {
    let tries = async {
        for _ in 0..RETRIES {
            match request().await {
                Ok(reply) => return Ok(reply),
                Err(error) => tracing::debug!(%error, "repeating a request to a proxy or gateway"),
            }
            sleep(RETRY_PAUSE).await;
        }
        request().await
    };
    timeout(limit, tries).await?
}
