//! Lists and inspects leases. Both ask the API server, and never the cache.

use std::{collections::BTreeMap, time::Duration};

use executor_plugin::Warning;
use futures_util::StreamExt as _;
use reconciler_model::{
    drift::DriftKind,
    effect::{ExitStatus, HookSight, Inspection, Listing, OwnedLease, Site, WorkloadState},
    id::{LogicalNodeId, Uuid},
    redact::Redacted,
};

use super::identity::Identity;
use crate::{
    access::{archive::Capture, logs},
    api::{
        client::{LEASES, PODS},
        error::ApiError,
        objects::{Object, Pod},
    },
    context::Cluster,
    names,
    pod::state::{Run, with_cause},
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
    let (mut owned, mut unreadable) = (BTreeMap::new(), None);
    // A Pod counts too, because it may outlive a `ConfigMap` that someone deleted.
    let leases = leases.iter().map(|lease| (&lease.metadata, None));
    let pods = pods.iter().filter(|pod| pod.is_node()).map(|pod| (&pod.metadata, Some(pod)));
    for (object, pod) in leases.chain(pods) {
        let Some(identity) = Identity::of(object) else {
            unreadable = Some(&object.name);
            continue;
        };
        let kind = if pod.is_some() { "pod" } else { "ConfigMap" };
        let place = format!("{kind} in namespace {}", cluster.api.target.namespace).into();
        let lease = OwnedLease {
            lease: identity.lease(),
            slot: identity.slot,
            attempt: identity.attempt,
            fence: identity.fence,
            revision: Some(identity.revision),
            endpoint: Some(identity.endpoint),
            workload: workload(cluster, pod),
            site: Site { place, ..Site::default() },
        };
        owned.insert(&object.name, lease);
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

pub(crate) async fn inspect(
    cluster: &Cluster,
    run: Uuid,
    slot: &LogicalNodeId,
    attempt: Uuid,
) -> Result<Inspection, ApiError> {
    let name = names::lease(slot, attempt);
    let (lease, pod) = tokio::try_join!(
        cluster.api.get::<Object>(LEASES, &name),
        cluster.api.get::<Pod>(PODS, &name)
    )?;
    let object = lease.as_ref().map(|it| &it.metadata).or(pod.as_ref().map(|it| &it.metadata));
    let Some(object) = object else { return Ok(Inspection::Absent) };
    let Some(identity) = Identity::of(object).filter(|it| it.run == run && it.attempt == attempt)
    else {
        let why = format!("{name} lacks the annotation {} of this node", names::LEASE).into();
        return Ok(Inspection::Unknown { why });
    };
    let mut workload = workload(cluster, pod.as_ref());
    if let WorkloadState::Exited { tail, .. } = &mut workload {
        let output = logs::tail(cluster, &name, names::NODE).await;
        *tail = Redacted::new(format!("{tail} {output}").trim());
    }
    if let Some(pod) = &pod {
        Capture::keep_if_done(cluster, pod).await;
    }
    let hook = match &lease {
        Some(lease) => hook::last(cluster, &lease.metadata).await?,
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
fn workload(cluster: &Cluster, pod: Option<&Pod>) -> WorkloadState {
    let Some(pod) = pod else { return WorkloadState::Absent };
    match pod.run(names::NODE) {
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

/// Warns of Pods that wait for a node or an image, and of those whose node is silent.
pub(crate) async fn warnings(cluster: &Cluster, run: Uuid) -> Option<Vec<Warning>> {
    let cache = cluster.pods(run);
    cache.listed().await.ok()?;
    let warning = |pod: &Pod| {
        let identity = Identity::of(&pod.metadata)?;
        let lease = identity.lease().id;
        let mut warning = Warning::new(identity.slot, lease, DriftKind::Unhealthy);
        warning.reason = Redacted::new(&pod.trouble()?).to_string();
        "a running pod".clone_into(&mut warning.expected);
        warning.found = format!("pod {}", pod.metadata.name);
        Some(warning)
    };
    Some(
        cache
            .matching(|pod| pod.trouble().is_some())
            .iter()
            .filter_map(|pod| warning(pod))
            .collect(),
    )
}
