//! Deletes a Pod, keeps its output, and waits until its kubelet has confirmed the end.

use std::time::{Duration, Instant};

use executor_plugin::{EffectContext, Stopped};
use reconciler_model::effect::EffectFailure;
use serde_json::Value;

use super::state::Run;
use crate::{
    access::archive::Capture,
    api::{
        client::{CLAIMS, PODS},
        error::{ambiguous, invalid},
        objects::{Object, Pod},
    },
    config::group::GroupTable,
    context::{Cluster, in_time},
    lease::identity::Identity,
    names,
    resource::traffic::PROPAGATION,
    set::lifecycle as set,
};

/// The time beyond the grace period after which a Pod that still exists is reported.
const PATIENCE: Duration = Duration::from_secs(30);
/// The exit code after SIGKILL.
const KILLED: i32 = 137;

/// Removes the Pod of that name and its set, if they exist.
pub(crate) async fn remove_named(
    cluster: &Cluster,
    ctx: &EffectContext,
    name: &str,
    grace: Duration,
) -> Result<Stopped, EffectFailure> {
    let mut stopped = Stopped::Gracefully;
    let mut is_retired = false;

    // Until it is gone, a set may create the Pod again.
    loop {
        if let Some(pod) = cluster.api.get::<Pod>(PODS, name).await? {
            stopped = remove(cluster, ctx, &pod, grace).await?;
            if !pod.heals() {
                return Ok(stopped);
            }
        } else if is_retired || !set::retire(cluster, ctx, name).await? {
            return Ok(stopped);
        }
        is_retired = true;
    }
}

pub(crate) async fn remove(
    cluster: &Cluster,
    ctx: &EffectContext,
    pod: &Pod,
    grace: Duration,
) -> Result<Stopped, EffectFailure> {
    let identity = Identity::owned(ctx, &pod.metadata)?;
    check_claims(cluster, pod).await?;
    let run = pod.run(names::NODE);
    if run == Run::Running || pod.heals() {
        cluster.traffic.withdraw(cluster, pod).await?;
    }

    // The output goes with the Pod, so it is followed from before the deletion.
    let mut capture = Capture::default();
    if pod.is_node() && run != Run::Waiting {
        capture.open(cluster, pod, names::NODE).await;
    }

    // The kubelet may have restarted an ended workload since the Pod was read.
    if pod.restarts() > 0 || (pod.heals() && matches!(run, Run::Ended { .. })) {
        let before = Capture::before_restart(cluster, pod).await;
        capture.drop_lines_of(&before);
        before.save(cluster, &identity, "stdout").await;
    }

    let deleted = delete(cluster, ctx, pod, grace_period(cluster, &identity, pod, grace));
    capture.during(cluster, deleted).await?;
    capture.save(cluster, &identity, "stdout").await;
    let last = cluster.pods(ctx.run).slot(&pod.metadata.labels.slot).borrow().deleted.clone();
    let last = last.filter(|last| last.metadata.uid == pod.metadata.uid && run == Run::Running);
    let end = last.as_ref().and_then(|last| last.container(names::NODE)?.state.terminated.as_ref());
    let was_killed = end.is_some_and(|end| end.exit_code == KILLED && end.reason == "Error");
    Ok(if was_killed { Stopped::Killed } else { Stopped::Gracefully })
}

/// The grace period for deleting `pod`, whose node has the `stop_grace` of `own`.
fn grace_period(cluster: &Cluster, identity: &Identity, pod: &Pod, own: Duration) -> Duration {
    if own.is_zero() {
        return own;
    }

    // The Pod's own delay lets its traffic end, and counts towards the grace period.
    let has_delay = pod.heals() && !identity.endpoint.ports.is_empty();
    let delay = if has_delay { PROPAGATION } else { Duration::ZERO };
    let Some(shape) = cluster.shape() else { return own + delay };

    // `kubernetes.spec` can give a Pod more time. Once its group is removed, only the Pod shows that.
    let of_pod = Duration::from_secs(pod.spec.grace_seconds);
    let Some(group) = shape.group(&identity.slot.group) else { return of_pod.max(own + delay) };

    // A longer `stop_grace` replaces the Pods, and the old ones need that time too.
    let grace = own.max(Duration::from_millis(group.policy.stop_grace.get())) + delay;

    // The same goes for an edit of `kubernetes.spec`.
    let table = GroupTable::read(&group.spec).0;
    match table.spec.get("terminationGracePeriodSeconds").and_then(Value::as_u64) {
        Some(seconds) => grace.max(of_pod).max(Duration::from_secs(seconds)),
        None => grace,
    }
}

/// Kubernetes keeps a deleted claim only while a Pod has it, even one that has ended. Removing that
/// Pod would delete the data, so it is left to a person.
async fn check_claims(cluster: &Cluster, pod: &Pod) -> Result<(), EffectFailure> {
    if !pod.is_node() || pod.is_deleted() || pod.spec.node_name.is_empty() {
        return Ok(());
    }
    for claim in pod.spec.volumes.iter().filter_map(|volume| volume.claim.as_ref()) {
        let found = match cluster.api.get::<Object>(CLAIMS, &claim.name).await {
            // Only `kubernetes.spec` can have named a claim that the Role may not read.
            Err(error) if error.has_code(403) => None,
            found => found?,
        };
        if found.is_some_and(|claim| claim.metadata.deletion_timestamp.is_some()) {
            return Err(invalid(format!(
                "claim {} is being deleted, so this Pod is kept; save the files with \
                 `levelhead cp {}:PATH DIR`, then run `kubectl -n {} delete pod {}`",
                claim.name,
                pod.metadata.labels.slot,
                cluster.api.target.namespace,
                pod.metadata.name
            )));
        }
    }
    Ok(())
}

async fn delete(
    cluster: &Cluster,
    ctx: &EffectContext,
    pod: &Pod,
    grace: Duration,
) -> Result<(), EffectFailure> {
    let (name, node) = (&pod.metadata.name, &pod.spec.node_name);
    // A grace period of zero would delete the object without waiting for the kubelet.
    let seconds = (grace.as_secs() + u64::from(grace.subsec_nanos() > 0)).max(1);
    cluster.api.delete(PODS, &pod.metadata, Some(seconds)).await?;

    // The Pod goes first, or it would get the grace period that it was created with.
    if pod.heals() {
        set::retire(cluster, ctx, name).await?;
    }

    let until = in_time(ctx.deadline).min(Instant::now() + grace + PATIENCE);
    let is_gone = |now: Option<&Pod>| match now {
        None => Some(true),
        Some(pod) => pod.may_be_forced(&cluster.options).then_some(false),
    };
    match cluster.wait(ctx.run, &pod.metadata, until, is_gone).await {
        Some(true) => Ok(()),
        Some(false) => {
            tracing::warn!(pod = name, node, "force-deleting a pod that may still be running");
            Ok(cluster.api.delete(PODS, &pod.metadata, Some(0)).await?)
        }
        None => Err(ambiguous(&format!(
            "pod {name} is still terminating: node {node} has not confirmed its end; if that machine \
             is gone for good, run `kubectl delete node {node}`"
        ))),
    }
}
