//! Waits for the end of a workload, with no request while it runs.
//!
//! A crash ends it, even if the kubelet restarts it, so the driver treats it as on any provider. An
//! eviction does not end a workload that has a set: the driver may be the next to be evicted.

use std::{sync::Arc, time::Duration};

use executor_plugin::Exit;
use reconciler_model::{effect::ExitStatus, id::Uuid};
use serde_json::json;

use crate::{
    access::{archive::Capture, logs},
    api::{
        client::PODS,
        objects::{Meta, Pod, Set},
    },
    context::Cluster,
    lease::identity::Identity,
    names,
    pod::state::{Run, with_cause},
    set::lifecycle as set,
};

/// The pause before the server is asked again about a Pod that the cache lacks.
const RECHECK: Duration = Duration::from_secs(2);

pub(crate) async fn exit(cluster: Arc<Cluster>, run: Uuid, mut pod: Meta) -> Exit {
    loop {
        let last = until(&cluster, run, &pod, |pod| pod.is_deleted() || has_ended(pod)).await;
        let is_moving = last
            .as_deref()
            .is_none_or(|pod| pod.disruption().is_some() && pod.is_between_machines());

        // A driver has this future for each node, so the larger rest is allocated only when needed.
        let exit = Box::pin(finish(&cluster, run, &pod, last)).await;
        if !is_moving || cluster.traffic.is_stopping(&pod.uid) {
            return exit;
        }
        let Some(uid) = Box::pin(successor(&cluster, run, &pod)).await else { return exit };
        pod.uid = uid;
    }
}

/// Waits for the Pod that takes the place of `pod`, and returns its UID. `None` if no set will make one.
async fn successor(cluster: &Cluster, run: Uuid, pod: &Meta) -> Option<String> {
    let mut slot = cluster.pods(run).slot(&pod.labels.slot);
    loop {
        match set::find(cluster, &pod.name).await {
            Ok(set) if !set.as_ref().is_some_and(Set::is_active) => return None,
            Ok(_) => {}
            Err(error) => tracing::debug!(%error, pod = pod.name, "cannot read the set of a Pod"),
        }

        let now = slot.borrow_and_update().named(&pod.name);
        if let Some(now) = now.filter(|now| now.metadata.uid != pod.uid) {
            return Some(now.metadata.uid.clone());
        }
        drop(tokio::time::timeout(RECHECK, slot.changed()).await);
    }
}

/// Has the kubelet end the containers that outlast a job, such as an injected proxy.
pub(crate) async fn end_sidecars(cluster: &Cluster, pod: &Pod) {
    let is_done = matches!(pod.run(names::NODE), Run::Ended { status: ExitStatus::Code(0), .. });
    let has_others =
        pod.status.container_statuses.iter().any(|other| other.state.running.is_some());
    if !is_done || !has_others || pod.heals() || !pod.metadata.annotations.finished.is_empty() {
        return;
    }

    let metadata = json!({"annotations": {names::FINISHED: "true"}});
    let patch = json!({"metadata": metadata, "spec": {"activeDeadlineSeconds": 1}});
    if let Err(error) = cluster.api.patch(PODS, "", &pod.metadata, patch).await {
        tracing::warn!(%error, pod = pod.metadata.name, "cannot end the sidecars of a job");
    }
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
        end_sidecars(cluster, last).await;
    }

    let has_restarted =
        last.as_ref().is_some_and(|pod| pod.run(names::NODE) == Run::Running && has_ended(pod));
    let (status, cause) = match last.as_ref().map(|pod| pod.outcome()) {
        Some(Run::Ended { status, cause }) => (status, cause),
        Some(Run::Running | Run::Waiting) | None => {
            let cause = last.and_then(|it| it.disruption());
            (ExitStatus::Unknown, cause.or_else(|| Some("the pod was deleted".to_owned())))
        }
    };
    // A stop saves the output itself.
    let output = if cluster.traffic.is_stopping(&pod.uid) {
        reconciler_model::redact::Redacted::default()
    } else if has_restarted {
        logs::tail_before_restart(cluster, &pod.name).await
    } else {
        logs::tail(cluster, &pod.name, names::NODE).await
    };
    Exit { status, tail: with_cause(cause.as_deref(), &output) }
}

fn has_ended(pod: &Pod) -> bool {
    matches!(pod.outcome(), Run::Ended { .. })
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
