//! Pulls an image, and tells a permanent failure from an outage.

use std::time::{Duration, Instant};

use bollard::{errors::Error, query_parameters::CreateImageOptions};
use executor_docker_engine::{
    Engine,
    error::{EngineError, Problem},
};
use futures_util::StreamExt as _;
use reconciler_model::redact::is_secret_key;

use super::{login::Login, progress::Pulling};

// Engines report most registry errors as status 500 or inside the progress stream, so only the text
// identifies them.

/// The registry wants credentials.
const NEEDS_LOGIN: [&str; 6] = [
    "no basic auth credentials",
    "unauthorized",
    "authentication required",
    "access denied",
    "denied: ",
    "403 forbidden",
];

/// Other causes that a retry does not fix.
const PERMANENT: [&str; 11] = [
    "manifest unknown",
    "name unknown",
    ": not found",
    "no matching manifest",
    "no match for platform",
    "no image found in",
    "cannot be used on this platform",
    "invalid reference format",
    "unsupported media type",
    "x509: ",
    "server gave http response to https client",
];

/// Has the engine pull `image`, for `platform` if one is given. Ends at `limit`, or when the engine
/// has been silent for `stall`.
pub(super) async fn pull(
    engine: &Engine,
    image: &str,
    platform: Option<&str>,
    pulling: &Pulling<'_>,
    limit: Instant,
    stall: Duration,
) -> Result<(), Problem> {
    let (name, tag) = match image.rsplit_once(':') {
        Some((name, tag)) if !tag.contains('/') && !image.contains('@') => (name, Some(tag)),
        _ if image.contains('@') => (image, None),
        _ => (image, Some("latest")),
    };
    let options = CreateImageOptions {
        from_image: Some(name.to_owned()),
        tag: tag.map(ToOwned::to_owned),
        platform: platform.unwrap_or_default().to_owned(),
        ..CreateImageOptions::default()
    };
    let login = Login::find(image).await;
    let credentials = login.credentials();
    let pull = |client: bollard::Docker| async move {
        let mut progress = std::pin::pin!(client.create_image(Some(options), None, credentials));
        let silent = |_late| Error::RequestTimeoutError;
        while let Some(step) =
            executor_kit::pause::timeout(stall, progress.next()).await.map_err(silent)?
        {
            if let Err(Error::DockerStreamError { error }) = step {
                return Err(Error::DockerResponseServerError { status_code: 200, message: error });
            }
            pulling.note(step?);
        }
        Ok(())
    };
    engine.call(limit, pull).await.map_err(|error| classify(image, &login, error))
}

/// No container exists yet, so even a broken response leaves nothing in doubt.
fn classify(image: &str, login: &Login, error: EngineError) -> Problem {
    let cause = login.hide(error.message());
    let text = format!("image {image} cannot be pulled: {}", without_key_syntax(&cause));
    let cause = cause.to_ascii_lowercase();
    let mentions = |causes: &[&str]| causes.iter().any(|known| cause.contains(known));
    match error {
        EngineError::TimedOut | EngineError::Unreachable(_) => Problem::Engine(error),
        EngineError::Refused { .. } if mentions(&NEEDS_LOGIN) => {
            Problem::Invalid(format!("{text}. {}", login.advice()))
        }
        EngineError::Refused { status: 408 | 429, .. } => Problem::Unavailable(text),
        EngineError::Refused { status: 400..500, .. } => Problem::Invalid(text),
        EngineError::Refused { .. } if mentions(&PERMANENT) => Problem::Invalid(text),
        EngineError::Refused { .. } | EngineError::BadResponse(_) => Problem::Unavailable(text),
    }
}

/// Rewrites `unauthorized: authentication required` with a comma, or redaction would take it for a
/// key and its value.
///
/// The login has been removed from `cause`, so the word after such a colon is never a secret.
fn without_key_syntax(cause: &str) -> String {
    let word = |word: &str| match word.strip_suffix(':').filter(|key| is_secret_key(key)) {
        Some(key) => format!("{key},"),
        None => word.to_owned(),
    };
    cause.split(' ').map(word).collect::<Vec<_>>().join(" ")
}
