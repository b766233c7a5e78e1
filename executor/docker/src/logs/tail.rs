//! Reads the last lines of a container's output, redacted.

use std::time::{Duration, Instant};

use bollard::query_parameters::LogsOptions;
use executor_docker_engine::error::EngineError;
use executor_secret::redact::log_tail::{TAIL_LINES_READ, clean};
use futures_util::StreamExt as _;
use reconciler_model::redact::Redacted;

use crate::context::DockerContext;

/// The number of bytes to keep from the end of the output.
const TAIL_READ: usize = 64 * 1024;
/// The size limit of the buffer, for very long lines.
const READ_MAX: usize = 1024 * 1024;
/// A short timeout, so that reading the output does not delay the report of an exit.
const TAIL_TIME: Duration = Duration::from_secs(5);

/// The raw end of a container's log, and whether its first line was cut.
pub(crate) async fn last_bytes(
    provider: &DockerContext,
    id: &str,
) -> Result<(Vec<u8>, bool), EngineError> {
    let options = LogsOptions {
        stdout: true,
        stderr: true,
        tail: TAIL_LINES_READ.to_string(),
        ..LogsOptions::default()
    };
    let name = id.to_owned();
    let read = |client: bollard::Docker| async move {
        let (mut bytes, mut truncated) = (Vec::new(), false);
        let mut pieces = std::pin::pin!(client.logs(&name, Some(options)));
        while let Some(piece) = pieces.next().await {
            bytes.extend_from_slice(&piece?.into_bytes());
            if bytes.len() > READ_MAX {
                let surplus = bytes.len() - TAIL_READ;
                bytes.drain(..surplus);
                truncated = true;
            }
        }
        Ok((bytes, truncated))
    };
    provider.engine.call(Instant::now() + TAIL_TIME, read).await
}

/// The last lines of a container. Empty if they cannot be read.
pub(crate) async fn tail(provider: &DockerContext, id: &str) -> Redacted {
    match last_bytes(provider, id).await {
        Ok((bytes, truncated)) => {
            let text = provider.env.secrets.cleaned(&String::from_utf8_lossy(&bytes));
            let mut cut = text.len().saturating_sub(TAIL_READ);
            while !text.is_char_boundary(cut) {
                cut += 1;
            }
            clean(text.get(cut..).unwrap_or_default(), !truncated && cut == 0)
        }
        Err(error) => {
            tracing::debug!(%error, container = id, "cannot read the last lines of a container");
            Redacted::default()
        }
    }
}
