//! Runs the verify commands, and starts the Pod of a workload.

use std::time::{Duration, Instant};

use executor_plugin::{EffectContext, SessionObservation, SessionSink, StartRequest};
use reconciler_model::{
    desired::GroupKind,
    effect::{Certainty, EffectFailure, FailureClass, NodeRequest},
    observed::{ProviderMetadata, SessionStage},
    redact::Redacted,
};

use super::{helper, room};
use crate::{
    access::exec,
    api::{client::PODS, error::definite, objects::Pod},
    context::Cluster,
    lease::{identity::Identity, lifecycle::Lease},
    names,
    pod::{
        create::create,
        manifest::Manifest,
        remove::{remove, remove_named},
        state::Run,
    },
    resource::{claims, volume},
};

pub(crate) async fn start(
    cluster: &Cluster,
    ctx: &EffectContext,
    start: &StartRequest,
    sink: SessionSink,
) -> Result<ProviderMetadata, EffectFailure> {
    let mut seq = 0;
    let mut report = |stage, line: Option<&str>| {
        seq += 1;
        sink(SessionObservation { seq, stage, line: line.map(Redacted::new) });
    };
    let (lease, session) = (Lease::read(cluster, ctx).await?, start.session.to_string());
    let pod = if let Some(pod) = adopt(cluster, ctx, &lease, &session).await? {
        pod
    } else {
        let request = cluster.images.pin(&start.request).await?;
        let manifest = Manifest::new(cluster, &lease, &request)?;
        manifest.prepare().await?;
        let limit = Instant::now() + start.timeout;
        let verify = &start.request.spec.boot.verify;
        let (first, mut resumed) = resume(cluster, &lease, &session, verify.len()).await?;
        for (index, command) in verify.iter().enumerate().skip(first) {
            let program = command.argv.first().map(String::as_str).unwrap_or_default();
            report(SessionStage::BootChecking, Some(program));
            let time = Duration::from_millis(command.timeout.get());
            let time = time.min(limit.saturating_duration_since(Instant::now()));
            let pod = if let Some(pod) = resumed.take() {
                pod
            } else {
                let mut pod = manifest.helper(&command.argv, None)?;
                pod["metadata"]["annotations"][names::SESSION] = step(&session, index).into();
                helper::create(cluster, ctx, &pod).await?
            };
            let end = helper::finish(cluster, ctx, &pod.metadata, names::NODE, time).await?;
            remove_named(cluster, ctx, &pod.metadata.name, Duration::ZERO).await?;
            let result = end.result(&format!("verify command `{program}`"));
            result.inspect_err(|it| {
                report(SessionStage::BootCheckFailed, Some(it.message.as_str()));
            })?;
        }
        let mut pod = manifest.node(&session)?;
        if request.spec.is_together() {
            room::add_gate(&mut pod, &lease, &session);
        }
        let pod = create(cluster, pod).await?;
        Identity::owned(ctx, &pod.metadata)?;
        pod
    };
    report(SessionStage::SwactorStarting, None);
    Box::pin(room::wait_for_place(cluster, &start.request, &pod)).await?;
    Box::pin(room::open_gate(cluster, ctx, &lease, &pod)).await?;
    let progress = |line: &str| report(SessionStage::SwactorStarting, Some(line));
    let started = helper::started(cluster, ctx, &pod.metadata, names::NODE, progress).await;
    match &started {
        Ok(()) => report(SessionStage::WaitingForSwactorJoin, None),
        Err(EffectFailure { class: FailureClass::RateLimited { .. }, .. }) => {}
        Err(it) if it.certainty == Certainty::Definite => {
            report(SessionStage::StartFailed, Some(it.message.as_str()));
        }
        Err(_) => {}
    }
    started?;
    let group = start
        .request
        .spec
        .settings()
        .user
        .as_deref()
        .and_then(|user| crate::config::group::user_ids(user)?.1);
    for mount in start.request.spec.volume_mounts() {
        claims::mark_used(
            cluster,
            &volume::claim_name(cluster, &mount.name, &start.request)?,
            group,
        )
        .await;
    }
    Box::pin(await_early_exit(cluster, &start.request, &pod)).await;
    Ok(pod.handle())
}

/// The kubelet reports an exit seconds late, so a service without probes would count as ready meanwhile. But a
/// command in its container fails at once. In that case, this waits for the report.
async fn await_early_exit(cluster: &Cluster, request: &NodeRequest, pod: &Pod) {
    const FIRST_MOMENT: Duration = Duration::from_millis(250);
    const USUAL_DELAY: Duration = Duration::from_secs(3);
    const DELAY_MAX: Duration = Duration::from_secs(15);
    let Some(shape) =
        cluster.resources.get().and_then(executor_plugin::ResourceDirectory::live_shape)
    else {
        return;
    };
    let Some(policy) = shape.group(&request.slot.group).map(|group| &group.policy) else { return };
    let mut probes = policy.probes.startup.iter().chain(&policy.probes.readiness);
    if policy.kind == GroupKind::Job || probes.any(|probe| !probe.is_engine_health()) {
        return;
    }
    tokio::time::sleep(FIRST_MOMENT).await;
    if exec::is_alive(cluster, &pod.metadata.name).await {
        return;
    }
    let may_exec = cluster.api.may("", "pods/exec", "create").await.unwrap_or(false);
    let until = Instant::now() + if may_exec { DELAY_MAX } else { USUAL_DELAY };
    let has_ended = |now: Option<&Pod>| {
        now.is_none_or(|now| now.run(names::NODE) != Run::Running).then_some(())
    };
    cluster.wait(request.run, &pod.metadata, until, has_ended).await;
}

/// Names the verify command at `index` of a session.
fn step(session: &str, index: usize) -> String {
    format!("{session}.{index}")
}

/// The first of `count` verify commands that has not passed, and its Pod if it has one.
async fn resume(
    cluster: &Cluster,
    lease: &Lease,
    session: &str,
    count: usize,
) -> Result<(usize, Option<Pod>), EffectFailure> {
    if count == 0 {
        return Ok((0, None));
    }
    let pod: Option<Pod> = cluster.api.get(PODS, &names::helper(&lease.object.name)).await?;
    let found = pod.filter(|pod| !pod.is_deleted()).and_then(|pod| {
        let is_its_own = |index: &usize| pod.metadata.annotations.session == step(session, *index);
        Some(((0..count).find(is_its_own)?, Some(pod)))
    });
    Ok(found.unwrap_or_default())
}

/// Returns the Pod that this session already has, or one that runs. Removes any other.
async fn adopt(
    cluster: &Cluster,
    ctx: &EffectContext,
    lease: &Lease,
    session: &str,
) -> Result<Option<Pod>, EffectFailure> {
    if lease.object.deletion_timestamp.is_some() {
        return Err(definite(FailureClass::NotFound, "the node's ConfigMap is being deleted"));
    }
    let Some(pod) = cluster.api.get::<Pod>(PODS, &lease.object.name).await? else {
        return Ok(None);
    };
    Identity::owned(ctx, &pod.metadata)?;
    let runs = pod.run(names::NODE) == Run::Running && !pod.is_deleted();
    if runs || pod.metadata.annotations.session == session {
        return Ok(Some(pod));
    }
    remove(cluster, ctx, &pod, Duration::ZERO).await.map(|_| None)
}
