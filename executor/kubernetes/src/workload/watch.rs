//! Waits for the end of a workload, with no request while it runs.

use std::{sync::Arc, time::Duration};

use executor_plugin::Exit;
use reconciler_model::{effect::ExitStatus, id::Uuid};

use crate::{
    access::{archive::Capture, logs},
    api::objects::{Meta, Pod},
    context::Cluster,
    lease::identity::Identity,
    names,
    pod::state::{Run, with_cause},
};

/// The pause before the server is asked again about a Pod that the cache lacks.
const RECHECK: Duration = Duration::from_secs(2);

pub(crate) async fn exit(cluster: Arc<Cluster>, run: Uuid, pod: Meta) -> Exit {
    let last = until(&cluster, run, &pod, |pod| pod.is_deleted() || has_ended(pod)).await;
    // A driver has this future for each node, so the larger rest is allocated only when needed.
    Box::pin(finish(&cluster, run, &pod, last)).await
}

async fn finish(cluster: &Cluster, run: Uuid, pod: &Meta, mut last: Option<Arc<Pod>>) -> Exit {
    // If someone else deletes the Pod, its output has to be saved now.
    let deleted =
        last.clone().filter(|it| it.is_deleted() && !cluster.traffic.is_stopping(&pod.uid));
    if let Some((deleted, identity)) =
        deleted.and_then(|it| Identity::of(&it.metadata).map(|id| (it, id)))
    {
        let mut capture = Capture::default();
        capture.open(cluster, &deleted, names::NODE).await;
        last = capture.during(cluster, until(cluster, run, pod, has_ended)).await;
        capture.save(cluster, &identity, "stdout").await;
    } else if last.as_deref().is_some_and(|it| !has_ended(it)) {
        last = until(cluster, run, pod, has_ended).await;
    }
    if let Some(last) = &last {
        Capture::keep_if_done(cluster, last).await;
    }
    let (status, cause) = match last.as_ref().map(|it| it.run(names::NODE)) {
        Some(Run::Ended { status, cause }) => (status, cause),
        Some(Run::Running | Run::Waiting) | None => {
            let cause = last.and_then(|it| it.disruption());
            (ExitStatus::Unknown, cause.or_else(|| Some("the pod was deleted".to_owned())))
        }
    };
    // A stop saves the output itself.
    let output = if cluster.traffic.is_stopping(&pod.uid) {
        reconciler_model::redact::Redacted::default()
    } else {
        logs::tail(cluster, &pod.name, names::NODE).await
    };
    Exit { status, tail: with_cause(cause.as_deref(), &output) }
}

fn has_ended(pod: &Pod) -> bool {
    matches!(pod.run(names::NODE), Run::Ended { .. })
}

/// Waits until `holds`, or until the Pod is gone. Returns its last known state.
async fn until(
    cluster: &Cluster,
    run: Uuid,
    pod: &Meta,
    holds: fn(&Pod) -> bool,
) -> Option<Arc<Pod>> {
    let cache = cluster.pods(run);
    let mut slot = cache.slot(&pod.labels.slot);
    loop {
        let cached = slot.borrow_and_update().find(&pod.uid);
        match cached {
            Some(cached) if holds(&cached) => return Some(cached),
            Some(_) => drop(slot.changed().await),
            None => {
                let is_missing =
                    cache.listed().await.is_ok() && slot.borrow().find(&pod.uid).is_none();
                if is_missing && matches!(Box::pin(cluster.pod(pod)).await, Ok(None)) {
                    return slot.borrow().deleted.clone().filter(|it| it.metadata.uid == pod.uid);
                }
                drop(tokio::time::timeout(RECHECK, slot.changed()).await);
            }
        }
    }
}
