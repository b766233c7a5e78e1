//! Looks: at one attempt by its id, and at everything that an engine holds for a run.
//!
//! What cannot be read is unknown, never absent (P1), and one garbled container never hides another (C17). A listing
//! tells no ends: whoever waits for a container that it does not show running is woken, and looks by id.

use std::collections::BTreeSet;

use reconciler_core::{
    effect::{Inspection, Listing, OwnedLease, Site, WorkloadState},
    id::{AttemptId, LogicalNodeId, Uuid},
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
};

use super::{
    cleanup,
    container_state::{Run, handle},
    labels,
    labels::{Mark, Role},
};
use crate::provider::docker::{
    bootstrap::hook,
    context::{Container, DockerContext, Listed, lease},
    engine::events::with_why,
    error::{EngineError, Problem},
    logs::tail::tail,
};

/// Looks at one attempt.
pub(crate) async fn inspect(
    ground: &DockerContext,
    run: Uuid,
    slot: &LogicalNodeId,
    attempt: AttemptId,
    known: Option<&LeaseFacts>,
) -> Inspection {
    let limit = DockerContext::soon();
    let look = async {
        // The id that is known goes first: of two containers of one attempt, that one is the node. Where it is gone there is
        // nothing to ask for beside it.
        let known = match known {
            Some(known) => match ground.inspect(known.id.as_str(), limit).await? {
                Some(container) => Some(container),
                None => return Ok(Inspection::Absent),
            },
            None => None,
        };
        let is_lone = known.as_ref().is_some_and(|node| ground.lone.get(&node.id).is_some());
        let all =
            if is_lone { Vec::new() } else { ground.of_attempt(run, attempt.uuid, limit).await? };
        let container = if let Some(container) = known {
            container
        } else {
            let node = all.iter().find(|one| one.is(Role::Node) && one.is_named_by_us());
            let Some(node) = node else { return Ok(Inspection::Absent) };
            let Some(found) = ground.inspect(&node.id, limit).await? else {
                return Ok(Inspection::Absent);
            };
            found
        };
        let mark = container.mark_of(run, slot, attempt.uuid)?;
        let workload = workload(ground, &container).await;
        let hook = hook::seen(ground, &all, limit).await?;
        let endpoint = Some(ground.endpoint(&mark.ports));
        Ok(Inspection::Present {
            lease: lease(&container.id, mark.fence, mark.mounts.clone()),
            endpoint,
            workload,
            hook,
        })
    };
    let look: Result<Inspection, Problem> = look.await;
    look.unwrap_or_else(|problem| Inspection::Unknown { why: problem.told() })
}

/// Where a container is that has our labels; one that was called otherwise is told by its name.
fn site(one: &Listed, mark: &Mark) -> Site {
    if mark.derives(&one.name) {
        return Site::default();
    }
    let place = Redacted::new(&format!("container {}", one.name));
    Site { place, spent: false, unproven: true }
}

async fn workload(ground: &DockerContext, container: &Container) -> WorkloadState {
    match &container.run {
        Run::Never => WorkloadState::Absent,
        Run::Running { started } => WorkloadState::Running { workload: handle(started) },
        Run::Ended { status, why, .. } => {
            let tail = with_why(why.clone(), &tail(ground, &container.id).await);
            WorkloadState::Exited { status: status.clone(), tail }
        }
        Run::Unclear => WorkloadState::Unknown,
    }
}

/// Lists what the engine holds for `run`.
pub(crate) async fn list(ground: &DockerContext, run: Uuid) -> Listing {
    let limit = DockerContext::soon();
    let both = async {
        let volumes = cleanup::volumes_of_run(ground, run, limit).await?;
        let ours = [(labels::RUN, run.to_string()), (labels::PROVIDER, ground.name.clone())];
        Ok((volumes, ground.summaries(ours, limit).await?))
    };
    let both: Result<_, EngineError> = both.await;
    let (volumes, entries) = match both {
        Ok(both) => both,
        Err(error) => return Listing::Unknown(Redacted::new(&error.to_string())),
    };
    ground.warnings_stale.notify_one();
    let (mut all, mut bad) = (Vec::with_capacity(entries.len()), Vec::new());
    for entry in entries {
        match Listed::of(entry) {
            Ok(one) => all.push(one),
            Err(error) => bad.push(error.to_string()),
        }
    }
    let running: BTreeSet<&str> =
        all.iter().filter(|one| one.runs).map(|one| one.id.as_str()).collect();
    ground.lone.keep(&all.iter().map(|one| one.id.as_str()).collect());
    ground.wakes.wake_others(&running);
    if all.is_empty() && !bad.is_empty() {
        return Listing::Unknown(Redacted::new(&bad.join("; ")));
    }
    let mut owned = Vec::with_capacity(all.len());
    for one in all.iter().filter(|one| !one.is(Role::Verify) && !one.is(Role::Hook)) {
        match Mark::read(&one.labels) {
            Ok(mark) => owned.push(OwnedLease {
                lease: lease(&one.id, mark.fence, mark.mounts.clone()),
                endpoint: Some(ground.endpoint(&mark.ports)),
                // Since when it runs, or how it ended, only a look by id tells.
                workload: if one.runs {
                    WorkloadState::Running { workload: ProviderMetadata::default() }
                } else {
                    WorkloadState::Unknown
                },
                site: site(one, &mark),
                slot: mark.slot,
                attempt: mark.attempt.uuid,
                fence: mark.fence,
                revision: mark.revision,
            }),
            Err(why) => bad.push(format!("container {}: {why}", one.name)),
        }
    }
    if bad.is_empty() {
        cleanup::rests(ground, &all, volumes, limit).await;
    }
    owned.sort_unstable_by(|a, b| a.slot.cmp(&b.slot).then(a.attempt.cmp(&b.attempt)));
    if bad.is_empty() {
        Listing::Complete(owned)
    } else {
        Listing::Partial(owned, Redacted::new(&bad.join("; ")))
    }
}
