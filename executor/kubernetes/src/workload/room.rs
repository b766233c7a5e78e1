//! Waits for room in a full cluster, which uses none of a node's attempts.
//!
//! A rank's Pod takes a variable from a key that its lease lacks. The scheduler places it, and the kubelet pulls
//! its image, but its program starts only once the key exists. That needs no image or scheduler of ours.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use executor_plugin::EffectContext;
use reconciler_model::{
    desired::GroupKind,
    effect::{EffectFailure, NodeRequest},
};
use serde_json::{Value, json};

use crate::{
    api::{
        client::{LEASES, PODS},
        error::postponed,
        objects::Pod,
    },
    context::Cluster,
    lease::lifecycle::Lease,
    names,
    pod::remove::remove,
};

pub(crate) const KEY: &str = "all-ranks-are-placed";
const CLOSED: &str = "closed";

/// The time for which a start waits for a new Pod. Later tries end at once, so that `status` has the reason.
const WAIT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(200);

pub(super) fn add_gate(pod: &mut Value, lease: &Lease, session: &str) {
    pod["metadata"]["annotations"][names::GATE] = CLOSED.into();
    let source =
        json!({"configMapKeyRef": {"name": lease.object.name, "key": format!("{KEY}-{session}")}});
    if let Some(env) = pod["spec"]["containers"][0]["env"].as_array_mut() {
        env.push(json!({"name": "LEVELHEAD_PLACED", "valueFrom": source}));
    }
}

/// Returns once `pod` has a place, or if a wait would not help. Otherwise the start is postponed.
pub(super) async fn wait_for_place(
    cluster: &Cluster,
    request: &NodeRequest,
    pod: &Pod,
) -> Result<(), EffectFailure> {
    // tidy: reads the messages of Kubernetes
    let Some(shape) = cluster.shape() else {
        return Ok(());
    };
    let Some(group) = shape.group(&request.slot.group) else { return Ok(()) };
    let needs_gpu = request.spec.shape.gpus.is_some_and(|count| count > 0);
    let is_patient = needs_gpu || group.policy.kind == GroupKind::Job || request.spec.is_together();
    // Another provider may have room.
    if !is_patient || shape.placement().providers_of(&group.group, &group.spec).len() > 1 {
        return Ok(());
    }
    let mut last = None;
    let is_placed = |now: Option<&Pod>| {
        last = now.and_then(Pod::unschedulable);
        now.is_none_or(|now| !now.spec.node_name.is_empty()).then_some(())
    };
    if cluster.wait(request.run, &pod.metadata, patience(pod), is_placed).await.is_some() {
        return Ok(());
    }
    match last {
        Some(why) if needs_gpu || request.spec.is_together() || why.contains("Insufficient") => {
            Err(postponed(&why))
        }
        Some(_mistake) => Ok(()),
        None => Err(postponed("the pod waits for the scheduler")),
    }
}

/// Lets the program of a rank start, once all ranks have a place.
pub(super) async fn open_gate(
    cluster: &Cluster,
    ctx: &EffectContext,
    lease: &Lease,
    pod: &Pod,
) -> Result<(), EffectFailure> {
    if pod.metadata.annotations.gate != CLOSED {
        return Ok(());
    }

    let size = cluster.group(&ctx.slot).map_or(1, |group| group.count_on()) as usize;
    let until = patience(pod);
    while placed_ranks(cluster, ctx, pod) < size {
        if Instant::now() > until {
            let placed = placed_ranks(cluster, ctx, pod);
            // Two jobs that each have half of their places would wait for ever.
            if age(pod) > Some(cluster.options.schedule_timeout) {
                remove(cluster, ctx, pod, Duration::ZERO).await?;
            }
            return Err(postponed(&format!(
                "{placed} of {size} ranks have a place in the cluster"
            )));
        }
        tokio::time::sleep(POLL).await;
    }
    let key = format!("{KEY}-{}", pod.metadata.annotations.session);
    cluster.api.patch(LEASES, "", &lease.object, json!({"data": {key: "true"}})).await?;
    // A change of the Pod makes its kubelet try again at once.
    Ok(cluster
        .api
        .patch(PODS, "", &pod.metadata, json!({"metadata": {"annotations": {names::GATE: "open"}}}))
        .await?)
}

fn placed_ranks(cluster: &Cluster, ctx: &EffectContext, own: &Pod) -> usize {
    let pods = cluster.pods(ctx.run).matching(|pod| {
        pod.metadata.labels.group == own.metadata.labels.group
            && pod.is_node()
            && !pod.is_deleted()
            && !pod.spec.node_name.is_empty()
            && pod.status.phase != "Failed"
    });
    pods.iter().map(|pod| &pod.metadata.labels.slot).collect::<BTreeSet<_>>().len()
}

fn patience(pod: &Pod) -> Instant {
    Instant::now() + WAIT.saturating_sub(age(pod).unwrap_or_default()).max(POLL)
}

fn age(pod: &Pod) -> Option<Duration> {
    let created = pod.metadata.creation_timestamp.as_ref()?.parse().ok()?;
    jiff::Timestamp::now().duration_since(created).try_into().ok()
}
