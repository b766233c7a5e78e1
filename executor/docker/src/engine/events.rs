//! Detects the exit of workloads from the engine's event stream.
//!
//! One stream serves all nodes. An event only wakes the watcher, which then inspects the container.
//! After the stream reconnects, every watcher inspects.

use std::{
    collections::HashMap,
    future::Future,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use bollard::{models::EventActor, query_parameters::EventsOptions};
use executor_docker_engine::{
    Engine,
    container::{container_state::Run, labels},
    error::EngineError,
};
use executor_plugin::Exit;
use executor_util::task;
use futures_util::StreamExt as _;
use reconciler_model::{effect::ExitStatus, redact::Redacted};
use tokio::task::AbortHandle;

use super::exit_waiters::Waiter;
use crate::{context::DockerContext, lease::interruptions, logs::tail::tail};

/// The first and the longest delay before reconnecting.
const PAUSES: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(2));

/// The event for a change of a container's health. Its action continues with the new status.
const HEALTH_EVENT: &str = "health_status";

/// Unregisters a waiter when dropped.
struct Waiting {
    provider: Arc<DockerContext>,
    id: String,
    waiter: Arc<Waiter>,
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.provider.exit_waiters.leave(&self.id, &self.waiter);
    }
}

/// Waits for the exit of the workload that started in container `id` at `started`. A workload that
/// was adopted from a listing has no start time, and takes it from the first inspection.
pub(crate) fn watch(
    provider: &Arc<DockerContext>,
    id: String,
    mut started: Option<String>,
) -> impl Future<Output = Exit> + Send + 'static {
    listen(provider);
    let waiter = provider.exit_waiters.enter(&id);
    let waiting = Waiting { provider: Arc::clone(provider), id, waiter };
    async move {
        let Waiting { provider, id, waiter } = &waiting;
        // If this provider is stopping the container, the stop reports the exit.
        let mut must_inspect = !provider.exit_waiters.is_muted(id);
        loop {
            let mut woken = std::pin::pin!(waiter.notify.notified());
            // Register before inspecting, so that an exit right after the inspection is not missed.
            woken.as_mut().enable();
            if waiter.is_gone() {
                return unknown_exit("its container was removed");
            }
            if must_inspect && let Some(exit) = ended(provider, id, &mut started).await {
                return exit;
            }
            must_inspect = true;
            woken.await;
        }
    }
}

/// An exit with an unknown status.
fn unknown_exit(why: &str) -> Exit {
    Exit { status: ExitStatus::Unknown, tail: why.into() }
}

/// The exit, or `None` if the workload still runs or the engine cannot be reached.
async fn ended(provider: &DockerContext, id: &str, started: &mut Option<String>) -> Option<Exit> {
    let inspection = {
        // The semaphore is never closed, and the inspection could proceed without a permit.
        let _turn = provider.exit_waiters.inspections.acquire().await;
        provider.inspect(id, Engine::inspect_deadline()).await
    };
    if let (None, Ok(Some(container))) = (&started, &inspection) {
        *started = container.run.started().map(str::to_owned);
    }
    let started = started.as_deref().unwrap_or_default();
    match inspection {
        Err(error) => {
            tracing::debug!(%error, container = id, "cannot check whether a node is still running");
            None
        }
        Ok(None) => Some(unknown_exit("its container was removed")),
        Ok(Some(container)) => match container.run {
            Run::Running { started: ref now } if now == started => {
                // An earlier driver may have started it, or the engine may have restarted.
                if container.takes_keys {
                    provider.terminals.keep(provider, &container).await;
                }
                None
            }
            Run::Unclear => None,
            Run::Ended { started: last, status, why } if last == started => {
                let tail = tail(provider, id).await;
                Some(Exit { status, tail: with_why(why, &tail) })
            }
            // The container was restarted from outside, so the exit status of this run is lost.
            Run::Running { .. } | Run::Ended { .. } | Run::Never => {
                Some(unknown_exit("its container was restarted outside Levelhead"))
            }
        },
    }
}

/// Puts the engine's reason for an exit, if any, before the last lines.
pub(crate) fn with_why(why: Option<String>, tail: &Redacted) -> Redacted {
    match why {
        Some(why) if tail.as_str().is_empty() => Redacted::new(&why),
        Some(why) => Redacted::new(&format!("{why}; {tail}")),
        None => tail.clone(),
    }
}

/// Starts the task that follows the events, unless it is running.
fn listen(provider: &Arc<DockerContext>) {
    let mut listener = provider.exit_waiters.lock_listener();
    if listener.as_ref().is_none_or(AbortHandle::is_finished) {
        let weak = Arc::downgrade(provider);
        *listener = Some(task::spawn(follow_events(weak)).abort_handle());
    }
}

async fn follow_events(provider: Weak<DockerContext>) {
    let (mut pause, mut last_error) = (PAUSES.0, String::new());
    while let Some(provider) = provider.upgrade() {
        let connected_at = Instant::now();
        let result = follow_stream(&provider).await;
        if connected_at.elapsed() > PAUSES.1 {
            // The stream was healthy for a while, so this is a new failure.
            pause = PAUSES.0;
            last_error.clear();
        }
        if let Err(error) = result {
            let why = error.to_string();
            if std::mem::replace(&mut last_error, why.clone()) != why {
                tracing::warn!(why, "lost the Docker Engine's event stream; reconnecting");
            }
        }
        drop(provider);
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(PAUSES.1);
    }
}

/// Follows the events until the stream ends.
async fn follow_stream(provider: &DockerContext) -> Result<(), EngineError> {
    let now = |client: bollard::Docker| async move { client.info().await };
    // Use the engine's clock. It replays the events since then, however long the stream takes to
    // open.
    let now = provider
        .engine
        .call(Engine::inspect_deadline(), now)
        .await?
        .system_time
        .unwrap_or_default();
    let since = seconds(&now).ok_or_else(|| {
        EngineError::BadResponse(format!("the system time `{now}` is not a valid timestamp"))
    })?;
    let filters: [(&str, &[&str]); 3] = [
        ("type", &["container"]),
        ("event", &["die", "kill", HEALTH_EVENT]),
        ("label", &[labels::RUN]),
    ];
    let owned = |values: &[&str]| values.iter().copied().map(str::to_owned).collect();
    let filters = filters.map(|(name, values)| (name.to_owned(), owned(values)));
    let filters = Some(HashMap::from(filters));
    let options = EventsOptions { since: Some(since), until: None, filters };
    let client = provider.engine.client().await?;
    let mut events = std::pin::pin!(client.events(Some(options)));
    // Inspections cover anything that happened earlier.
    provider.exit_waiters.wake_all();
    while let Some(event) = events.next().await {
        let event = event.map_err(EngineError::from)?;
        let Some(EventActor { id: Some(id), attributes }) = event.actor else { continue };
        if event.action.as_deref() == Some("kill") {
            let signal = attributes.unwrap_or_default().remove("signal").unwrap_or_default();
            if interruptions::STOP_SIGNALS.contains(&signal.as_str())
                && provider.exit_waiters.is_watched(&id)
                && !provider.exit_waiters.is_muted(&id)
            {
                interruptions::note(provider, &id, event.time_nano.unwrap_or_default());
            }
            continue;
        }
        provider.health.forget(&id);
        if !event.action.is_some_and(|action| action.starts_with(HEALTH_EVENT)) {
            provider.exit_waiters.handle_event(&id);
        } else if provider.exit_waiters.is_watched(&id) {
            provider.storage.warnings_stale.notify_one();
        }
    }
    Ok(())
}

/// Converts a time such as `2026-01-31T12:00:00.5+01:00` to the Unix seconds that `since` takes.
fn seconds(time: &str) -> Option<String> {
    time.parse().ok().map(event_time)
}

pub(crate) fn event_time(time: jiff::Timestamp) -> String {
    format!("{}.{:09}", time.as_second(), time.subsec_nanosecond())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_engine_time_to_seconds() {
        let rows = [
            ("1970-01-01T00:00:01Z", Some("1.000000000")),
            ("2026-11-30T22:16:29.725188375Z", Some("1796076989.725188375")),
            ("2026-11-30T23:16:29.5+01:00", Some("1796076989.500000000")),
            ("", None),
            ("yesterday", None),
        ];
        for (text, wanted) in rows {
            assert_eq!(seconds(text).as_deref(), wanted, "{text}");
        }
    }
}
