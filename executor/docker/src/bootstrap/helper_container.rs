//! Runs a verify command or a hook in a helper container.
//!
//! The helper has the node's image, environment and volumes, and shares its network and PID
//! namespaces while the node runs. Unlike a command started with `docker exec`, a container can be
//! killed, and found again later.

use std::time::{Duration, Instant};

use bollard::query_parameters::{CreateContainerOptions, WaitContainerOptions};
use executor_docker_engine::{container::container_state::Run, error::Problem};
use futures_util::StreamExt as _;
use reconciler_model::{effect::ExitStatus, redact::Redacted};

use crate::{
    context::DockerContext,
    engine::events::with_why,
    lease::{
        create_request::{ContainerSpec, HelperCommand},
        links, secret_files,
    },
    logs::tail::tail,
    network::{connect_rest, shared},
};

/// The part of an effect's time that is kept for SIGKILL and the report.
const MARGIN: Duration = Duration::from_secs(3);

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ended {
    /// `None` if the command timed out and was killed.
    pub(crate) status: Option<ExitStatus>,
    pub(crate) tail: Redacted,
}

impl Ended {
    /// The failure of the command `what`, if it failed.
    pub(crate) fn problem(&self, what: &str) -> Option<Problem> {
        let how = match &self.status {
            Some(ExitStatus::Code(0)) => return None,
            Some(ExitStatus::Code(code)) => format!("exited with status {code}"),
            Some(ExitStatus::Signal(signal)) => format!("was killed by signal {signal}"),
            Some(ExitStatus::Unknown) => "exited with an unknown status".to_owned(),
            None => "timed out and was killed".to_owned(),
        };
        let tail = self.tail.as_str();
        let text = if tail.trim().is_empty() {
            format!("{what} {how}")
        } else {
            format!("{what} {how}; last output: {tail}")
        };
        Some(Problem::Workload(text))
    }
}

/// Creates a helper container without starting it.
pub(crate) async fn create_helper(
    spec: &ContainerSpec<'_>,
    what: &HelperCommand<'_>,
    name: String,
    limit: Instant,
) -> Result<String, Problem> {
    let (provider, mut body) = (spec.provider, spec.helper(what)?);
    shared::resolve(provider, spec.request, &mut body, limit).await?;
    let options = CreateContainerOptions { name: Some(name), platform: spec.platform() };
    let make =
        |client: bollard::Docker| async move { client.create_container(Some(options), body).await };
    let id = Box::pin(provider.engine.call(limit, make)).await?.id;
    let networks = spec.helper_networks(what)?.unwrap_or_default();
    connect_rest(provider, &networks, &id, &[], limit).await?;
    secret_files::upload(provider, (spec.request, spec.data), &id, limit).await?;
    links::upload(&provider.engine, &spec.request.spec, &id, limit).await?;
    Ok(id)
}

/// Starts a helper container and waits for it to exit. Kills it after `time`, or shortly before
/// `limit`.
pub(crate) async fn run_to_end(
    provider: &DockerContext,
    id: &str,
    time: Duration,
    limit: Instant,
) -> Result<Ended, Problem> {
    let start = |client: bollard::Docker| async move { client.start_container(id, None).await };
    if let Err(error) = provider.engine.call(limit, start).await {
        // If the container never started, the command did not run. Any other failure is ambiguous.
        let ran = provider.inspect(id, limit).await?.map(|container| container.run);
        return match ran {
            Some(Run::Never) => Err(Problem::Workload(format!(
                "cannot start the command's container: {}",
                error.message()
            ))),
            Some(Run::Running { .. } | Run::Ended { .. } | Run::Unclear) | None => {
                Err(error.into())
            }
        };
    }
    let own = Instant::now() + time;
    let until = own.min(limit.checked_sub(MARGIN).unwrap_or(own));
    let in_time = wait(provider, id, until).await?;
    if !in_time {
        provider.engine.kill(id, limit).await?;
        wait(provider, id, limit).await?;
    }
    let Some(container) = provider.inspect(id, limit).await? else {
        return Err(Problem::Ambiguous(
            "the command's container was removed while it was running".to_owned(),
        ));
    };
    match container.run {
        Run::Ended { status, why, .. } => {
            let tail = with_why(why, &tail(provider, id).await);
            Ok(Ended { status: in_time.then_some(status), tail })
        }
        Run::Never | Run::Running { .. } | Run::Unclear => {
            Err(Problem::Ambiguous("the command's container did not exit after SIGKILL".to_owned()))
        }
    }
}

/// Waits for a container to exit. Returns false on a timeout.
async fn wait(provider: &DockerContext, id: &str, until: Instant) -> Result<bool, Problem> {
    let options = WaitContainerOptions { condition: "not-running".to_owned() };
    let client = provider.engine.client().await?;
    let mut ends = std::pin::pin!(client.wait_container(id, Some(options)));
    let until = tokio::time::Instant::from_std(until);
    // The caller inspects the container next, which also covers a failed wait.
    Ok(tokio::time::timeout_at(until, ends.next()).await.is_ok())
}
