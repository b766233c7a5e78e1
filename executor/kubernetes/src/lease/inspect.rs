//! Lists and inspects leases. Both ask the API server, and never the cache.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use executor_plugin::Warning;
use futures_util::StreamExt as _;
use reconciler_model::{
    drift::DriftKind,
    effect::{ExitStatus, HookSight, Inspection, Listing, OwnedLease, Site, WorkloadState},
    id::{LogicalNodeId, Uuid},
    observed::ProviderMetadata,
    redact::Redacted,
};

use super::identity::Identity;
use crate::{
    access::{archive::Capture, logs},
    api::{
        client::{LEASES, PODS, STATEFUL_SETS},
        error::ApiError,
        objects::{Object, Pod, Set},
    },
    context::Cluster,
    names,
    pod::state::{Run, with_cause},
    set::lifecycle as set,
    workload::hook,
};

/// The part of a listing's time for saving the output of jobs. The next listing continues.
const SAVE_TIME: Duration = Duration::from_secs(3);
const SAVES_AT_ONCE: usize = 8;

pub(crate) async fn list(cluster: &Cluster, run: Uuid) -> Result<Listing, ApiError> {
    let selector = cluster.selector(run);
    let (leases, _) = cluster.api.list::<Object>(LEASES, &selector).await?;
    let (pods, _) = cluster.api.list::<Pod>(PODS, &selector).await?;
    // A job may have completed while no driver ran.
    let keep = |pod| Box::pin(Capture::keep_if_done(cluster, pod));
    let saving =
        pods.iter().filter(|pod| pod.is_node() && pod.status.phase == "Succeeded").map(keep);
    let saving =
        futures_util::stream::iter(saving.collect::<Vec<_>>()).buffer_unordered(SAVES_AT_ONCE);
    drop(tokio::time::timeout(SAVE_TIME, saving.count()).await);
    let sets = active_sets(cluster, &selector, &leases).await?;

    let (mut owned, mut unreadable) = (BTreeMap::new(), None);
    // A Pod counts too, because it may outlive a `ConfigMap` that someone deleted.
    let leases = leases.iter().map(|lease| (&lease.metadata, None));
    let pods = pods.iter().filter(|pod| pod.is_node()).map(|pod| (&pod.metadata, Some(pod)));
    for (object, pod) in leases.chain(pods) {
        let Some(identity) = Identity::of(object) else {
            unreadable = Some(&object.name);
            continue;
        };
        let name = identity.name();
        let has_set = names::set_of(&identity.pod()).is_some_and(|set| sets.contains(set));
        let kind = if pod.is_some() { "pod" } else { "ConfigMap" };
        let place = format!("{kind} in namespace {}", cluster.api.target.namespace).into();
        let is_unready = pod.map_or(has_set, |pod| pod.heals() && pod.unready().is_some());
        let mut lease = identity.lease();
        lease.handle = lease.handle.with_mark(ProviderMetadata::UNREADY, is_unready);

        let lease = OwnedLease {
            lease,
            slot: identity.slot,
            attempt: identity.attempt,
            fence: identity.fence,
            revision: Some(identity.revision),
            endpoint: Some(identity.endpoint),
            workload: workload(cluster, pod, has_set),
            site: Site { place, ..Site::default() },
        };
        owned.insert(name, lease);
    }
    let owned = owned.into_values().collect();
    Ok(match unreadable {
        None => Listing::Complete(owned),
        Some(name) => Listing::Partial(
            owned,
            format!("{name} has this run's labels but is not its node").into(),
        ),
    })
}

/// The names of the sets that replace their Pods.
async fn active_sets(
    cluster: &Cluster,
    selector: &str,
    leases: &[Object],
) -> Result<BTreeSet<String>, ApiError> {
    let mut names = BTreeSet::new();
    if !leases.iter().any(|lease| Identity::of(&lease.metadata).is_some_and(|node| node.may_heal)) {
        return Ok(names);
    }

    let sets = match cluster.api.list::<Set>(STATEFUL_SETS, selector).await {
        Err(error) if error.has_code(403) && !cluster.cache.any(Pod::heals) => return Ok(names),
        listed => listed?.0,
    };
    names.extend(sets.into_iter().filter(Set::is_active).map(|set| set.metadata.name));
    Ok(names)
}

pub(crate) async fn inspect(
    cluster: &Cluster,
    run: Uuid,
    slot: &LogicalNodeId,
    attempt: Uuid,
) -> Result<Inspection, ApiError> {
    let name = names::lease(slot, attempt);
    let lease: Option<Object> = cluster.api.get(LEASES, &name).await?;

    // A Pod may outlive its lease, which knew its name.
    let known = lease.as_ref().and_then(|lease| Identity::of(&lease.metadata));
    let pod_name =
        known.map_or_else(|| format!("{}-0", names::set(slot, attempt)), |node| node.pod());
    let mut pod: Option<Pod> = cluster.api.get(PODS, &pod_name).await?;
    if lease.is_none() && pod.is_none() {
        pod = cluster.api.get(PODS, &name).await?;
    }

    let object = lease.as_ref().map(|it| &it.metadata).or(pod.as_ref().map(|it| &it.metadata));
    let Some(object) = object else { return Ok(Inspection::Absent) };
    let Some(identity) = Identity::of(object).filter(|it| it.run == run && it.attempt == attempt)
    else {
        let why = format!("{name} lacks the annotation {} of this node", names::LEASE).into();
        return Ok(Inspection::Unknown { why });
    };

    let may_have_set = lease.as_ref().is_none_or(|lease| lease.data.statefulset.is_some());
    let has_set = may_have_set
        && pod.as_ref().is_none_or(Pod::is_between_machines)
        && set::find(cluster, &pod_name).await?.is_some_and(|set| set.is_active());
    let mut workload = workload(cluster, pod.as_ref(), has_set);
    if let WorkloadState::Exited { tail, .. } = &mut workload {
        let output = logs::tail(cluster, &identity.pod(), names::NODE).await;
        *tail = Redacted::new(format!("{tail} {output}").trim());
    }
    if let Some(pod) = &pod {
        Capture::keep_if_done(cluster, pod).await;
    }
    let hook = match &lease {
        Some(lease) => hook::last(cluster, &lease.metadata, &identity.pod()).await?,
        None => HookSight::Untold,
    };
    Ok(Inspection::Present {
        lease: identity.lease(),
        endpoint: Some(identity.endpoint),
        workload,
        hook,
    })
}

/// A Pod that has not started is no workload yet. The start is repeated, and adopts it.
///
/// With a set, the workload lasts while Kubernetes moves it to another Pod. It is only not ready.
fn workload(cluster: &Cluster, pod: Option<&Pod>, has_set: bool) -> WorkloadState {
    let Some(pod) = pod else {
        let workload = ProviderMetadata::default().with_mark(ProviderMetadata::SELF_HEALING, true);
        return if has_set { WorkloadState::Running { workload } } else { WorkloadState::Absent };
    };

    let is_moving = has_set && pod.is_between_machines();
    match if is_moving { Run::Running } else { pod.run(names::NODE) } {
        Run::Waiting => WorkloadState::Absent,
        Run::Running if pod.may_be_forced(&cluster.options) => {
            let tail = format!("node {} did not confirm the end of the pod", pod.spec.node_name);
            WorkloadState::Exited { status: ExitStatus::Unknown, tail: tail.into() }
        }
        Run::Running => WorkloadState::Running { workload: pod.handle() },
        Run::Ended { status, cause } => WorkloadState::Exited {
            status,
            tail: with_cause(cause.as_deref(), &Redacted::default()),
        },
    }
}

/// Warns of Pods that wait for a node or an image, or whose node is silent.
pub(crate) async fn warnings(cluster: &Cluster, run: Uuid) -> Option<Vec<Warning>> {
    let cache = cluster.pods(run);
    cache.listed().await.ok()?;

    let mut warnings = Vec::new();
    for pod in cache.matching(|pod| pod.trouble().is_some()) {
        let Some(identity) = Identity::of(&pod.metadata) else { continue };
        let lease = identity.lease().id;

        let mut warning = Warning::new(identity.slot, lease, DriftKind::Unhealthy);
        warning.reason = Redacted::new(&pod.trouble().unwrap_or_default()).to_string();
        "a running pod".clone_into(&mut warning.expected);
        warning.found = format!("pod {}", pod.metadata.name);
        warnings.push(warning);
    }
    Some(warnings)
}
