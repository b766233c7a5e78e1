//! Reads the CPU time and memory of containers from the engine's statistics.

use std::time::{Duration, Instant};

use executor_docker_engine::{container::container_state::started_of, error::EngineError};
use executor_plugin::{AccessError, NodeRef, UsageSample};
use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::context::DockerContext;

/// The number of requests in flight, which leaves the engine room for effects.
const REQUESTS_MAX: usize = 16;
/// The time for all requests of one call.
const TIMEOUT: Duration = Duration::from_millis(3_500);

/// One reading for each of `nodes`, or `None` if its container is not running.
pub(super) async fn read(
    provider: &DockerContext,
    nodes: &[NodeRef],
) -> Result<Vec<Option<UsageSample>>, AccessError> {
    let limit = Instant::now() + TIMEOUT;
    let requests: Vec<_> = nodes.iter().map(|node| read_one(provider, node, limit)).collect();
    let results: Vec<_> = stream::iter(requests).buffered(REQUESTS_MAX).collect().await;
    match results.first() {
        Some(Err(error)) if results.iter().all(Result::is_err) => Err(AccessError::failed(error)),
        Some(_) | None => Ok(results.into_iter().map(Result::unwrap_or_default).collect()),
    }
}

async fn read_one(
    provider: &DockerContext,
    node: &NodeRef,
    limit: Instant,
) -> Result<Option<UsageSample>, EngineError> {
    if Instant::now() >= limit {
        return Err(EngineError::TimedOut);
    }
    match provider.engine.container_stats(node.lease.id.as_str(), limit).await {
        Ok(stats) => Ok(sample(&stats, node.workload.as_ref().and_then(started_of))),
        Err(error) if error.is_absence() || error.is_conflict() => Ok(None),
        Err(error) => Err(error),
    }
}

fn sample(stats: &Value, started: Option<&str>) -> Option<UsageSample> {
    let number = |path| stats.pointer(path).and_then(Value::as_u64);
    // The engine reports zeros for a container that has exited.
    let cpu_time = number("/cpu_stats/cpu_usage/total_usage").filter(|nanos| *nanos > 0)?;
    // As `docker stats` does, on cgroup v1 and v2.
    let cache = number("/memory_stats/stats/total_inactive_file")
        .or_else(|| number("/memory_stats/stats/inactive_file"));
    let memory = number("/memory_stats/usage").unwrap_or(0).saturating_sub(cache.unwrap_or(0));
    let time = |text: &str| text.parse::<jiff::Timestamp>().ok();
    let uptime =
        || time(stats.get("read")?.as_str()?)?.duration_since(time(started?)?).try_into().ok();
    let sample = UsageSample::new(Duration::from_nanos(cpu_time), memory);
    Some(uptime().map_or(sample, |uptime| sample.with_uptime(uptime)))
}
