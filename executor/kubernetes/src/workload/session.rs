//! Runs the verify commands, and starts the Pod of a workload.

use std::time::{Duration, Instant};

use executor_plugin::{EffectContext, SessionObservation, SessionSink, StartRequest};
use reconciler_model::{
    desired::GroupKind,
    effect::{Certainty, EffectFailure, FailureClass, NodeRequest},
    observed::{ProviderMetadata, SessionStage},
    redact::Redacted,
};

use super::{helper, room, watch};
use crate::{
    access::exec,
    api::{client::PODS, error::definite, objects::Pod},
    config::group::user_ids,
    context::Cluster,
    lease::{identity::Identity, lifecycle::Lease},
    names,
    pod::{manifest::Manifest, remove::remove_named, state::Run},
    resource::{claims, groups, volume},
    set::{form::Form, lifecycle as set},
};

/// Starts the workload of a lease. It may be repeated, and then continues where the session was.
pub(crate) async fn start(
    cluster: &Cluster,
    ctx: &EffectContext,
    start: &StartRequest,
    sink: SessionSink,
) -> Result<ProviderMetadata, EffectFailure> {
    let lease = Lease::read(cluster, ctx).await?;
    let id = start.session.to_string();
    let mut session = Session { cluster, ctx, start, lease: &lease, id, sink, reports: 0 };

    let form = Form::of(cluster, &lease.identity, &start.request).await?;
    let pod = match session.adopt_pod().await? {
        Some(pod) => pod,
        None => session.create_pod(form.as_ref()).await?,
    };

    // A load balancer has seen that its Service selects the Pod, and the driver's probe comes next.
    if form.is_some_and(|form| form.is_screened()) && pod.run(names::NODE) == Run::Waiting {
        cluster.traffic.label(cluster, &pod, false).await?;
    }

    session.report(SessionStage::SwactorStarting, None);
    Box::pin(room::wait_for_place(cluster, &start.request, &pod)).await?;
    Box::pin(room::open_gate(cluster, ctx, &lease, &pod)).await?;
    session.await_start(&pod).await?;

    mark_claims_used(cluster, &start.request).await?;
    Box::pin(await_early_exit(cluster, &start.request, &pod)).await;

    // A job that has already ended gets no watch.
    let now =
        cluster.pods(ctx.run).slot(&pod.metadata.labels.slot).borrow().find(&pod.metadata.uid);
    if let Some(now) = now {
        watch::end_sidecars(cluster, &now).await;
    }
    Ok(pod.handle())
}

/// One call of [`start`].
struct Session<'a> {
    cluster: &'a Cluster,
    ctx: &'a EffectContext,
    start: &'a StartRequest,
    lease: &'a Lease,
    /// The Pods of the session have this in an annotation, by which a repeated call finds them.
    id: String,
    sink: SessionSink,
    reports: u64,
}

/// A verify command that an earlier call has started.
struct StartedCommand {
    index: usize,
    pod: Pod,
}

impl Session<'_> {
    fn report(&mut self, stage: SessionStage, line: Option<&str>) {
        self.reports += 1;
        (self.sink)(SessionObservation { seq: self.reports, stage, line: line.map(Redacted::new) });
    }

    /// Returns the Pod that this session already has, or one that runs. Removes any other.
    async fn adopt_pod(&self) -> Result<Option<Pod>, EffectFailure> {
        let Self { cluster, ctx, lease, .. } = *self;
        if lease.object.deletion_timestamp.is_some() {
            return Err(definite(FailureClass::NotFound, "the node's ConfigMap is being deleted"));
        }

        let name = lease.identity.pod();
        let Some(pod) = cluster.api.get::<Pod>(PODS, &name).await? else {
            if lease.set.is_some() {
                set::retire(cluster, ctx, &name).await?;
            }
            return Ok(None);
        };
        Identity::owned(ctx, &pod.metadata)?;

        let runs = pod.run(names::NODE) == Run::Running && !pod.is_deleted();
        if runs || pod.metadata.annotations.session == self.id {
            return Ok(Some(pod));
        }

        // A Pod cannot be started twice, and the new one needs its name.
        remove_named(cluster, ctx, &name, Duration::ZERO).await?;
        Ok(None)
    }

    /// Creates the node's Pod, once all verify commands have passed.
    async fn create_pod(&mut self, form: Option<&Form>) -> Result<Pod, EffectFailure> {
        let Self { cluster, ctx, lease, start, .. } = *self;
        let request = cluster.images.pin(&start.request).await?;
        let manifest = Manifest::new(cluster, lease, &request)?;
        manifest.prepare().await?;

        self.verify(&manifest).await?;

        let mut pod = manifest.node(&self.id)?;
        if request.spec.is_together() {
            room::add_gate(&mut pod, lease, &self.id);
        }
        groups::hide_other_runs(cluster, &mut pod).await?;
        if let Some(form) = form {
            form.apply(&mut pod, &manifest.values)?;
            set::store(cluster, &lease.object, &form.set_spec(&pod)).await?;
        }

        let pod = Box::pin(claims::create_pod(cluster, &pod)).await?;
        Identity::owned(ctx, &pod.metadata)?;
        Ok(pod)
    }

    /// Runs the verify commands in order, each in a helper Pod.
    async fn verify(&mut self, manifest: &Manifest<'_>) -> Result<(), EffectFailure> {
        let Self { cluster, ctx, start, .. } = *self;
        let limit = Instant::now() + start.timeout;

        // The commands before one that was started have passed.
        let mut started = self.started_command().await?;
        let first = started.as_ref().map_or(0, |started| started.index);

        for (index, command) in start.request.spec.boot.verify.iter().enumerate().skip(first) {
            let program = command.argv.first().map(String::as_str).unwrap_or_default();
            self.report(SessionStage::BootChecking, Some(program));

            let left = limit.saturating_duration_since(Instant::now());
            let timeout = Duration::from_millis(command.timeout.get()).min(left);
            let pod = if let Some(started) = started.take() {
                started.pod
            } else {
                let mut pod = manifest.helper(&command.argv, None)?;
                pod["metadata"]["annotations"][names::SESSION] = self.command_id(index).into();
                helper::create(cluster, ctx, &pod).await?
            };

            let end = helper::finish(cluster, ctx, &pod.metadata, names::NODE, timeout).await?;
            remove_named(cluster, ctx, &pod.metadata.name, Duration::ZERO).await?;

            if let Err(failure) = end.result(&format!("verify command `{program}`")) {
                self.report(SessionStage::BootCheckFailed, Some(failure.message.as_str()));
                return Err(failure);
            }
        }
        Ok(())
    }

    /// The annotation of the Pod that runs the verify command at `index`.
    fn command_id(&self, index: usize) -> String {
        format!("{}.{index}", self.id)
    }

    async fn started_command(&self) -> Result<Option<StartedCommand>, EffectFailure> {
        let count = self.start.request.spec.boot.verify.len();
        if count == 0 {
            return Ok(None);
        }

        let name = names::helper(&self.lease.object.name);
        let pod = self.cluster.api.get::<Pod>(PODS, &name).await?;
        let Some(pod) = pod.filter(|pod| !pod.is_deleted()) else { return Ok(None) };

        // Hooks and other sessions use a Pod of the same name.
        let annotation = &pod.metadata.annotations.session;
        let index = (0..count).find(|index| *annotation == self.command_id(*index));
        Ok(index.map(|index| StartedCommand { index, pod }))
    }

    /// Waits until the node's container has started, and reports its progress.
    async fn await_start(&mut self, pod: &Pod) -> Result<(), EffectFailure> {
        let Self { cluster, ctx, .. } = *self;
        let progress = |line: &str| self.report(SessionStage::SwactorStarting, Some(line));
        let started = helper::started(cluster, ctx, &pod.metadata, names::NODE, progress).await;

        match &started {
            Ok(()) => self.report(SessionStage::WaitingForSwactorJoin, None),
            // In these two cases the container may still start.
            Err(EffectFailure { class: FailureClass::RateLimited { .. }, .. }) => {}
            Err(failure) if failure.certainty != Certainty::Definite => {}
            Err(failure) => self.report(SessionStage::StartFailed, Some(failure.message.as_str())),
        }
        started
    }
}

/// Records that a node, with the group of its `user`, has used the claims that it mounts.
async fn mark_claims_used(cluster: &Cluster, request: &NodeRequest) -> Result<(), EffectFailure> {
    let ids = request.spec.settings().user.as_deref().and_then(user_ids);
    let group = ids.and_then(|(_user, group)| group);

    for mount in request.spec.volume_mounts() {
        let claim = volume::claim_name(cluster, &mount.name, request)?;
        claims::mark_used(cluster, &claim, group).await;
    }
    Ok(())
}

/// The kubelet reports an exit seconds late, so a service without probes would count as ready meanwhile. But a
/// command in its container fails at once. In that case, this waits for the report.
async fn await_early_exit(cluster: &Cluster, request: &NodeRequest, pod: &Pod) {
    const FIRST_MOMENT: Duration = Duration::from_millis(250);
    const USUAL_DELAY: Duration = Duration::from_secs(3);
    const DELAY_MAX: Duration = Duration::from_secs(15);

    if !is_service_without_probes(cluster, request) {
        return;
    }

    tokio::time::sleep(FIRST_MOMENT).await;
    if exec::is_alive(cluster, &pod.metadata.name).await {
        return;
    }

    // Without the right to run commands, the failure says nothing about the container.
    let may_exec = cluster.api.may("", "pods/exec", "create").await.unwrap_or(false);
    let until = Instant::now() + if may_exec { DELAY_MAX } else { USUAL_DELAY };
    cluster.wait(request.run, &pod.metadata, until, has_ended).await;
}

fn has_ended(pod: Option<&Pod>) -> Option<()> {
    match pod {
        Some(pod) if pod.outcome() == Run::Running => None,
        Some(_) | None => Some(()),
    }
}

fn is_service_without_probes(cluster: &Cluster, request: &NodeRequest) -> bool {
    let Some(group) = cluster.group(&request.slot) else { return false };

    let policy = &group.policy;
    let mut probes = policy.probes.startup.iter().chain(&policy.probes.readiness);
    policy.kind != GroupKind::Job && probes.all(|probe| probe.is_engine_health())
}
