//! Inspects one attempt, and lists the containers of a run.
//!
//! A container that cannot be read is unknown, never absent, and does not hide the others. A
//! listing reports no exits. It wakes the watchers of containers that are not running, and they
//! inspect by id.

use std::collections::BTreeSet;

use executor_docker_engine::{
    Engine,
    container::{
        container_state::{Run, handle},
        labels,
        labels::{Identity, Role},
        listed::ListedContainer,
    },
    error::{EngineError, Problem},
};
use reconciler_model::{
    effect::{Inspection, Listing, OwnedLease, Site, WorkloadState},
    id::{AttemptId, LogicalNodeId, Uuid},
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
    tree::CollectTree as _,
};

use super::cleanup;
use crate::{
    bootstrap::hook,
    context::{Container, DockerContext, lease},
    engine::events::with_why,
    logs::tail::tail,
};

/// Inspects one attempt.
pub(crate) async fn inspect(
    provider: &DockerContext,
    run: Uuid,
    slot: &LogicalNodeId,
    attempt: AttemptId,
    known: Option<&LeaseFacts>,
) -> Inspection {
    let limit = Engine::inspect_deadline();
    let inspection = async {
        // The recorded id decides which of an attempt's containers is the node. If that one is
        // gone, its helpers do not matter.
        let known = match known {
            Some(known) => match provider.inspect(known.id.as_str(), limit).await? {
                Some(container) => Some(container),
                None => return Ok(Inspection::Absent),
            },
            None => None,
        };
        let has_no_helpers =
            known.as_ref().is_some_and(|node| provider.created.get(&node.id).is_some());
        let all = if has_no_helpers {
            Vec::new()
        } else {
            provider.of_attempt(run, attempt.uuid, limit).await?
        };
        let container = if let Some(container) = known {
            container
        } else {
            let node = all.iter().find(|one| one.is(Role::Node) && one.is_named_by_us());
            let Some(node) = node else { return Ok(Inspection::Absent) };
            let Some(found) = provider.inspect(&node.id, limit).await? else {
                return Ok(Inspection::Absent);
            };
            found
        };
        let identity = container.identity_of(run, slot, attempt.uuid)?;
        let workload = workload(provider, &container).await;
        let hook = hook::last_hook(provider, &all, limit).await?;
        let endpoint = Some(provider.endpoint(&identity));
        Ok(Inspection::Present { lease: lease(&container.id, &identity), endpoint, workload, hook })
    };
    let inspection: Result<Inspection, Problem> = inspection.await;
    inspection.unwrap_or_else(|problem| Inspection::Unknown { why: problem.message() })
}

fn listed_lease(one: &ListedContainer, identity: &Identity) -> LeaseFacts {
    let created = u64::try_from(one.created).ok().map(|seconds| seconds.saturating_mul(1000));
    let mut lease = lease(&one.id, identity);
    lease.handle = lease.handle.listed(identity.attempt.ordinal, created.filter(|at| *at > 0));
    lease
}

/// Names a container that has our labels but not the derived name, and marks it as unproven.
fn site(one: &ListedContainer, identity: &Identity) -> Site {
    if identity.derives(&one.name) {
        return Site::default();
    }
    let place = Redacted::new(&format!("container {}", one.name));
    Site { place, spent: false, unproven: true }
}

async fn workload(provider: &DockerContext, container: &Container) -> WorkloadState {
    match &container.run {
        Run::Never => WorkloadState::Absent,
        Run::Running { started } => WorkloadState::Running { workload: handle(started) },
        Run::Ended { status, why, .. } => {
            let tail = with_why(why.clone(), &tail(provider, &container.id).await);
            WorkloadState::Exited { status: status.clone(), tail }
        }
        Run::Unclear => WorkloadState::Unknown,
    }
}

/// Lists the leases of `run`.
pub(crate) async fn list(provider: &DockerContext, run: Uuid) -> Listing {
    let limit = Engine::inspect_deadline();
    let both = async {
        let volumes = cleanup::volumes_of_run(provider, run, limit).await?;
        let ours = [(labels::RUN, run.to_string()), (labels::PROVIDER, provider.name.clone())];
        Ok((volumes, provider.engine.summaries(ours, limit).await?))
    };
    let both: Result<_, EngineError> = both.await;
    let (volumes, entries) = match both {
        Ok(both) => both,
        Err(error) => return Listing::Unknown(Redacted::new(&error.to_string())),
    };
    provider.storage.warnings_stale.notify_one();
    let (mut all, mut bad) = (Vec::with_capacity(entries.len()), Vec::new());
    for entry in entries {
        match ListedContainer::of(entry) {
            Ok(one) => all.push(one),
            Err(error) => bad.push(error.to_string()),
        }
    }
    let running: BTreeSet<&str> =
        all.iter().filter(|one| one.runs).map(|one| one.id.as_str()).collect_tree();
    provider.created.retain(&all.iter().map(|one| one.id.as_str()).collect_tree());
    provider.exit_waiters.wake_others(&running);
    if all.is_empty() && !bad.is_empty() {
        return Listing::Unknown(Redacted::new(&bad.join("; ")));
    }
    let mut owned = Vec::with_capacity(all.len());
    for one in all.iter().filter(|one| !one.is(Role::Verify) && !one.is(Role::Hook)) {
        match Identity::read(&one.labels) {
            Ok(identity) => owned.push(OwnedLease {
                lease: listed_lease(one, &identity),
                endpoint: Some(provider.endpoint(&identity)),
                // Only an inspection gives the start time or the exit status.
                workload: if one.runs {
                    WorkloadState::Running { workload: ProviderMetadata::default() }
                } else {
                    WorkloadState::Unknown
                },
                site: site(one, &identity),
                slot: identity.slot,
                attempt: identity.attempt.uuid,
                fence: identity.fence,
                revision: identity.revision,
            }),
            Err(why) => bad.push(format!("container {}: {why}", one.name)),
        }
    }
    if bad.is_empty() {
        cleanup::remove_leftovers(provider, &all, volumes, limit).await;
    }
    owned.sort_unstable_by(|a, b| a.slot.cmp(&b.slot).then(a.attempt.cmp(&b.attempt)));
    if bad.is_empty() {
        Listing::Complete(owned)
    } else {
        Listing::Partial(owned, Redacted::new(&bad.join("; ")))
    }
}
