//! Runs each hook once per idempotency key.
//!
//! While the workload runs, a hook is an ephemeral container in its Pod, and otherwise a Pod of its
//! own. Unlike an `exec`, both keep their exit status if the driver dies. An annotation of the
//! lease names the hook before it starts, and takes over its result before the Pod is deleted.

use std::time::Duration;

use executor_plugin::EffectContext;
use reconciler_model::{
    effect::{EffectFailure, ExitStatus, HookRun, HookSight, HookState},
    id::IdempotencyKey,
    redact::Redacted,
};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::helper::{self, End};
use crate::{
    access::archive::Capture,
    api::{
        client::{LEASES, PODS},
        error::{ApiError, ambiguous},
        objects::{Meta, Pod},
    },
    context::Cluster,
    lease::lifecycle::Lease,
    names,
    pod::{manifest::Manifest, remove::remove_named, state::Run},
};

#[derive(Serialize, Deserialize)]
struct Record {
    key: IdempotencyKey,
    /// Counts the hooks of the lease. An ephemeral container's name cannot be used again.
    number: u32,
    is_beside: bool,
    /// The end of the effect, in seconds since the Unix epoch.
    deadline: i64,
    end: Option<End>,
}

impl Record {
    fn read(lease: &Meta) -> Option<Self> {
        serde_json::from_str(&lease.annotations.hook).ok()
    }

    async fn write(&self, cluster: &Cluster, lease: &Meta) -> Result<(), ApiError> {
        let patch = json!({"metadata": {"annotations": {names::HOOK: json!(self).to_string()}}});
        cluster.api.patch(LEASES, "", lease, patch).await
    }

    fn container(&self) -> String {
        if self.is_beside { format!("hook-{}", self.number) } else { names::NODE.to_owned() }
    }

    /// The Pod that has the hook's container, or `None` if that was never created or is gone.
    async fn pod(
        &self,
        cluster: &Cluster,
        lease: &Meta,
        node: &str,
    ) -> Result<Option<Pod>, ApiError> {
        let name = if self.is_beside { node.to_owned() } else { names::helper(&lease.name) };
        let pod: Option<Pod> = cluster.api.get(PODS, &name).await?;
        Ok(pod.filter(|pod| {
            pod.metadata.annotations.hook == self.number.to_string()
                || pod.spec.ephemeral_containers.iter().any(|it| it.name == self.container())
        }))
    }
}

pub(crate) async fn run(
    cluster: &Cluster,
    ctx: &EffectContext,
    hook: &HookRun,
) -> Result<(), EffectFailure> {
    let lease = Lease::read(cluster, ctx).await?;
    let last = Record::read(&lease.object);
    let number = last.as_ref().map_or(1, |last| last.number + 1);
    let mut resumed = None;
    if let Some(last) = last.filter(|last| last.key == ctx.key) {
        match &last.end {
            Some(end) if end.status == ExitStatus::Code(0) => return Ok(()),
            Some(_failed) => {}
            None => {
                let pod = last.pod(cluster, &lease.object, &lease.identity.pod()).await?;
                resumed = pod.map(|pod| (last, pod));
            }
        }
    }
    let (mut record, pod) = match resumed {
        Some(resumed) => resumed,
        None => begin(cluster, ctx, &lease, hook, number).await?,
    };
    let (container, time) = (record.container(), Duration::from_millis(hook.hook.timeout.get()));
    let end = helper::finish(cluster, ctx, &pod.metadata, &container, time).await?;
    let result = end.result(&format!("the {} hook", hook.point.as_str()));
    record.end = Some(end);
    record.write(cluster, &lease.object).await.map_err(|error| ambiguous(&error.to_string()))?;
    Capture::whole(cluster, &pod, &container)
        .await
        .save(cluster, &lease.identity, hook.point.as_str())
        .await;
    if !record.is_beside {
        // If this fails, the Pod goes with the next helper or with the lease.
        drop(remove_named(cluster, ctx, &pod.metadata.name, Duration::ZERO).await);
    }
    result
}

/// Records the hook, and then creates its container.
async fn begin(
    cluster: &Cluster,
    ctx: &EffectContext,
    lease: &Lease,
    hook: &HookRun,
    number: u32,
) -> Result<(Record, Pod), EffectFailure> {
    let request = cluster.images.pin(&hook.request).await?;
    let manifest = Manifest::new(cluster, lease, &request)?;
    let node: Option<Pod> = cluster.api.get(PODS, &lease.identity.pod()).await?;
    let node = node.filter(|pod| pod.run(names::NODE) == Run::Running && !pod.is_deleted());
    let left = ctx.deadline.saturating_duration_since(std::time::Instant::now()).as_secs();
    let deadline = jiff::Timestamp::now().as_second().saturating_add_unsigned(left);
    let record = Record { key: ctx.key, number, is_beside: node.is_some(), deadline, end: None };
    record.write(cluster, &lease.object).await?;
    if let Some(node) = node {
        let container = manifest.beside(&record.container(), &hook.hook.argv, hook.point)?;
        let patch = json!({"spec": {"ephemeralContainers": [container]}});
        cluster.api.patch(PODS, "ephemeralcontainers", &node.metadata, patch).await?;
        return Ok((record, node));
    }
    manifest.prepare().await?;
    let mut pod = manifest.helper(&hook.hook.argv, Some(hook.point))?;
    pod["metadata"]["annotations"][names::HOOK] = number.to_string().into();
    // This ends the hook even if the driver dies.
    pod["spec"]["activeDeadlineSeconds"] = left.max(1).into();
    Ok((record, helper::create(cluster, ctx, &pod).await?))
}

/// The state of the hook that was started last. `node` is the name of the lease's Pod.
pub(crate) async fn last(
    cluster: &Cluster,
    lease: &Meta,
    node: &str,
) -> Result<HookSight, ApiError> {
    let Some(record) = Record::read(lease) else { return Ok(HookSight::Nothing) };
    let mut end = record.end.clone();
    if end.is_none() {
        let Some(pod) = record.pod(cluster, lease, node).await? else {
            return Ok(HookSight::Nothing);
        };
        let is_late = jiff::Timestamp::now().as_second() > record.deadline;
        end = End::of(cluster, &pod, &record.container()).await;
        end = end.or_else(|| is_late.then(|| End::timed_out(Redacted::new("it timed out"))));
    }
    let state = end
        .map_or(HookState::Running, |end| HookState::Ended { status: end.status, tail: end.tail });
    Ok(HookSight::Begun { key: record.key, state })
}
