//! Answers the readiness probe that follows a container's health check.
//!
//! The engine runs the check. An answer is reused until an event says that the health has changed,
//! so a steady node costs few requests.

use std::{
    collections::BTreeMap,
    sync::Mutex,
    time::{Duration, Instant},
};

use bollard::models::{Health, HealthStatusEnum};
use executor_docker_engine::error::Problem;
use executor_plugin::ProbeCall;
use executor_util::mutex::locked;
use reconciler_model::{
    observed::{ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};

use crate::context::DockerContext;

/// Bounds the delay if an event is lost.
const REUSE_FOR: Duration = Duration::from_secs(5);

/// The last answer for each container.
#[derive(Debug, Default)]
pub(crate) struct HealthCache(Mutex<BTreeMap<String, Entry>>);

#[derive(Debug)]
struct Entry {
    workload: ProviderMetadata,
    asked: Instant,
    /// `None` while the engine is being asked.
    answer: Option<ProbeAnswer>,
}

impl HealthCache {
    /// Drops the answer for a container, including one that is on its way.
    pub(crate) fn forget(&self, id: &str) {
        locked(&self.0).remove(id);
    }
}

/// Passes while the engine reports the container healthy.
pub(super) async fn probe(provider: &DockerContext, call: &ProbeCall) -> ProbeAnswer {
    let (id, cache) = (call.lease.id.as_str(), &provider.health.0);
    {
        let mut all = locked(cache);
        let is_fresh = |it: &&Entry| it.workload == call.workload && it.asked.elapsed() < REUSE_FOR;
        if let Some(answer) = all.get(id).filter(is_fresh).and_then(|it| it.answer.clone()) {
            return answer;
        }
        all.retain(|_, entry| entry.asked.elapsed() < REUSE_FOR);
        let entry = Entry { workload: call.workload.clone(), asked: Instant::now(), answer: None };
        all.insert(id.to_owned(), entry);
    }
    let state = match provider.engine.inspect_container(id, Instant::now() + call.timeout).await {
        Ok(container) => container.state.unwrap_or_default(),
        Err(error) => return ProbeAnswer::Unknown(Problem::from(error).message()),
    };

    // No event reports the health after a pause, so this answer must not be reused.
    if state.paused == Some(true) {
        return ProbeAnswer::Failed("the container is paused".into());
    }

    let is_running = state.running == Some(true);
    let answer = judge(provider, call, state.health.unwrap_or_default(), is_running);
    if let Some(entry) = locked(cache).get_mut(id) {
        entry.answer = Some(answer.clone());
    }
    answer
}

fn judge(
    provider: &DockerContext,
    call: &ProbeCall,
    health: Health,
    is_running: bool,
) -> ProbeAnswer {
    match health.status {
        Some(HealthStatusEnum::STARTING) => {
            ProbeAnswer::Failed("the container's health check has not passed yet".into())
        }
        Some(HealthStatusEnum::UNHEALTHY) => {
            let last = health.log.and_then(|mut log| log.pop()).unwrap_or_default();
            // The engine calls a container unhealthy from a pause until its next check.
            if is_running && last.exit_code == Some(0) {
                return ProbeAnswer::Passed;
            }

            let output = last.output.unwrap_or_default();
            let output = provider.env.secrets.last_lines(&call.request.slot.group, &output);
            let code =
                last.exit_code.map(|code| format!(" with status {code}")).unwrap_or_default();
            let text = format!("the container's health check failed{code}: {output}");
            ProbeAnswer::Failed(Redacted::new(text.trim_end_matches([':', ' '])))
        }
        Some(HealthStatusEnum::HEALTHY | HealthStatusEnum::NONE | HealthStatusEnum::EMPTY)
        | None => ProbeAnswer::Passed,
    }
}
