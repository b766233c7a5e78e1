//! Remembers the containers that were told to stop from outside, as when their engine restarts.
//!
//! A worker then exits with 0, and would count as completed. The engine reports the signal only as an
//! event, so it is kept in a file. For an exit that no driver saw, the engine's last events are read.

use std::{collections::HashMap, fs, path::PathBuf, time::Instant};

use bollard::{models::ContainerInspectResponse, query_parameters::EventsOptions};
use executor_docker_engine::{
    container::{
        container_state::Run,
        labels::{Identity, Role},
    },
    error::EngineError,
};
use executor_util::atomic_file::{if_found, write_private};
use futures_util::TryStreamExt as _;
use jiff::{SignedDuration, Timestamp};
use reconciler_model::{desired::GroupKind, effect::ExitStatus};

use crate::{
    context::{Container, DockerContext},
    engine::events::event_time,
};

/// SIGINT, SIGQUIT, SIGTERM and SIGWINCH, as a Linux engine numbers them. Others ask for a reload.
pub(crate) const STOP_SIGNALS: [&str; 4] = ["2", "3", "15", "28"];

fn file(provider: &DockerContext, id: &str) -> PathBuf {
    provider.env.state_dir.join("interrupted").join(id)
}

/// `at` is in nanoseconds of the engine's clock.
pub(crate) fn note(provider: &DockerContext, id: &str, at: i64) {
    let file = file(provider, id);
    let folder = file.parent().map_or(Ok(()), fs::create_dir_all);
    if let Err(error) = folder.and_then(|()| write_private(&file, at.to_string().as_bytes())) {
        tracing::warn!(%error, container = id, "cannot record that a container was stopped");
    }
}

pub(crate) fn forget(provider: &DockerContext, id: &str) {
    if let Err(error) = if_found(fs::remove_file(file(provider, id))) {
        tracing::warn!(%error, container = id, "cannot remove the record of a stop");
    }
}

/// A node that ended while no driver watched it.
struct UnseenExit {
    kind: GroupKind,
    at: Timestamp,
}

impl UnseenExit {
    /// `None` on an SSH host, whose keeper watches in place of the driver.
    fn of(provider: &DockerContext, found: &ContainerInspectResponse) -> Option<Self> {
        let at: Timestamp = found.state.as_ref()?.finished_at.as_ref()?.parse().ok()?;
        let identity = Identity::read(found.config.as_ref()?.labels.as_ref()?).ok()?;
        if at >= provider.watches_since || identity.role != Role::Node {
            return None;
        }
        let shape = provider.resources.get()?.live_shape()?;
        Some(Self { kind: shape.group(&identity.slot.group)?.policy.kind, at })
    }

    /// The status in place of a reported 0. An engine keeps few events, and none over a restart. Without
    /// them a job is believed, and a service is started again.
    async fn status(
        &self,
        provider: &DockerContext,
        id: &str,
        started: Timestamp,
        limit: Instant,
    ) -> Result<ExitStatus, EngineError> {
        let filters = HashMap::from([
            ("container".to_owned(), vec![id.to_owned()]),
            ("event".to_owned(), vec!["kill".to_owned(), "die".to_owned()]),
        ]);
        // The event follows the exit by the time of the engine's cleanup.
        let until = provider.watches_since.max(self.at + SignedDuration::from_secs(2));
        let options = EventsOptions {
            since: Some(event_time(started)),
            until: Some(event_time(until)),
            filters: Some(filters),
        };
        let read = |client: bollard::Docker| client.events(Some(options)).try_collect::<Vec<_>>();
        let mut is_believed = self.kind == GroupKind::Job;
        for event in provider.engine.call(limit, read).await? {
            let attributes = event.actor.and_then(|actor| actor.attributes).unwrap_or_default();
            if attributes
                .get("signal")
                .is_some_and(|signal| STOP_SIGNALS.contains(&signal.as_str()))
            {
                return Ok(ExitStatus::Signal(libc::SIGTERM));
            }
            is_believed |= event.action.as_deref() == Some("die");
        }
        Ok(if is_believed { ExitStatus::Code(0) } else { ExitStatus::Unknown })
    }
}

fn is_noted(provider: &DockerContext, id: &str, started: Timestamp) -> bool {
    let text = fs::read_to_string(file(provider, id)).unwrap_or_default();
    text.parse::<i128>().is_ok_and(|at| at >= started.as_nanosecond())
}

/// The container, without the success of a workload that was interrupted.
pub(crate) async fn applied(
    provider: &DockerContext,
    found: ContainerInspectResponse,
    limit: Instant,
) -> Result<Container, EngineError> {
    let unseen = UnseenExit::of(provider, &found);
    let mut container = Container::of(found)?;
    if let Run::Ended { started, status: status @ ExitStatus::Code(0), why } = &mut container.run
        && let Ok(started) = started.parse::<Timestamp>()
    {
        if is_noted(provider, &container.id, started) {
            *status = ExitStatus::Signal(libc::SIGTERM);
        } else if let Some(unseen) = unseen {
            *status = unseen.status(provider, &container.id, started, limit).await?;
        }
        match status {
            ExitStatus::Signal(_) => *why = Some("it was stopped outside Levelhead".to_owned()),
            ExitStatus::Unknown => {
                *why = Some("Docker may have stopped it while no driver ran".to_owned());
            }
            ExitStatus::Code(_) => {}
        }
    }
    Ok(container)
}
