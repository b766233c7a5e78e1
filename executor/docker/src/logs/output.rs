//! The output of a slot's containers, for `ProviderFactory::output`.

use std::{collections::BTreeSet, time::Duration};

use bollard::query_parameters::LogsOptions;
use executor_docker_engine::{
    Engine,
    container::{labels, listed::ListedContainer},
    error::EngineError,
};
use executor_plugin::{OutputRequest, OutputSink};
use futures_util::StreamExt as _;
use reconciler_model::redact::Redacted;

use crate::context::DockerContext;

/// The polling interval for new containers.
const PERIOD: Duration = Duration::from_millis(500);

/// Streams the output of a slot's containers, oldest first.
pub(crate) async fn output(
    provider: &DockerContext,
    request: OutputRequest<'_>,
    sink: OutputSink<'_>,
) -> Result<(), Redacted> {
    let redact = |error: EngineError| Redacted::new(&error.to_string());
    let mut read = BTreeSet::new();
    loop {
        let slot =
            [(labels::RUN, request.run.to_string()), (labels::SLOT, request.slot.to_string())];
        let mut all =
            provider.engine.list(slot, Engine::inspect_deadline()).await.map_err(redact)?;
        all.sort_by_key(|one| one.created);
        for one in all.iter().filter(|one| !read.contains(&one.id)) {
            stream(provider, one, request, sink).await.map_err(redact)?;
        }
        if !request.follow {
            return Ok(());
        }
        read.extend(all.into_iter().map(|one| one.id));
        tokio::time::sleep(PERIOD).await;
    }
}

/// Streams the output of one container. With `follow`, it continues until the container exits.
async fn stream(
    provider: &DockerContext,
    one: &ListedContainer,
    request: OutputRequest<'_>,
    sink: &mut (dyn FnMut(&str, &[u8]) + Send),
) -> Result<(), EngineError> {
    let options = LogsOptions {
        stdout: true,
        stderr: true,
        follow: request.follow && one.runs,
        tail: request.lines.to_string(),
        ..LogsOptions::default()
    };
    // Announce the source even if it has no output.
    sink(&one.name, &[]);
    let client = provider.engine.client().await?;
    let mut pieces = std::pin::pin!(client.logs(&one.id, Some(options)));
    while let Some(piece) = pieces.next().await {
        match piece {
            Ok(piece) => sink(&one.name, &piece.into_bytes()),
            // A container that was removed meanwhile has no output, and must not fail the others.
            Err(error) => match EngineError::from(error) {
                gone if gone.is_absence() => return Ok(()),
                error => return Err(error),
            },
        }
    }
    Ok(())
}
