//! Waits for containers to start and to end, and creates the Pod for a hook or a verify command.

use std::time::{Duration, Instant};

use executor_plugin::EffectContext;
use reconciler_model::{
    effect::{EffectFailure, ExitStatus, FailureClass},
    redact::Redacted,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    access::logs,
    api::{
        error::{ambiguous, definite, postponed},
        objects::{Meta, Pod},
    },
    context::{Cluster, in_time},
    pod::{
        remove::remove_named,
        state::{Run, with_cause},
    },
    resource::{claims, groups},
};

/// The time for which one effect waits at a scheduling gate. The next one finds the same Pod.
const GATE_WAIT: Duration = Duration::from_secs(5);

/// The end of a command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct End {
    pub(super) status: ExitStatus,
    pub(super) tail: Redacted,
    timed_out: bool,
}

impl End {
    /// The end of a command that is killed with its Pod.
    pub(super) const fn timed_out(tail: Redacted) -> Self {
        Self { status: ExitStatus::Signal(libc::SIGKILL), tail, timed_out: true }
    }

    /// The end of a container, unless it may still run.
    pub(super) async fn of(cluster: &Cluster, pod: &Pod, container: &str) -> Option<Self> {
        let Run::Ended { status, cause } = pod.run(container) else { return None };
        let mut tail = Redacted::default();
        if status != ExitStatus::Code(0) {
            tail = with_cause(
                cause.as_deref(),
                &logs::tail(cluster, &pod.metadata.name, container).await,
            );
        }
        Some(Self { status, tail, timed_out: false })
    }

    pub(super) fn lost() -> Self {
        Self {
            status: ExitStatus::Unknown,
            tail: Redacted::new("its pod was deleted"),
            timed_out: false,
        }
    }

    pub(super) fn result(&self, what: &str) -> Result<(), EffectFailure> {
        let how = match self.status {
            _ if self.timed_out => "timed out".to_owned(),
            ExitStatus::Code(0) => return Ok(()),
            ExitStatus::Code(code) => format!("exited with status {code}"),
            ExitStatus::Signal(signal) => format!("was killed by signal {signal}"),
            ExitStatus::Unknown => "did not finish".to_owned(),
        };
        let message = format!("{what} {how}: {}", self.tail);
        Err(definite(FailureClass::Workload, message.trim_end_matches([':', ' '])))
    }
}

/// Creates a helper Pod, in place of one that an earlier driver left.
pub(super) async fn create(
    cluster: &Cluster,
    ctx: &EffectContext,
    pod: &Value,
) -> Result<Pod, EffectFailure> {
    let name = pod["metadata"]["name"].as_str().unwrap_or_default();
    remove_named(cluster, ctx, name, Duration::ZERO).await?;

    let mut pod = pod.clone();
    groups::hide_other_runs(cluster, &mut pod).await?;
    Ok(Box::pin(claims::create_pod(cluster, &pod)).await?)
}

/// Waits until a container has started, and gives `progress` each new reason for the wait.
pub(super) async fn started(
    cluster: &Cluster,
    ctx: &EffectContext,
    pod: &Meta,
    container: &str,
    mut progress: impl FnMut(&str),
) -> Result<(), EffectFailure> {
    let (begun, mut last, mut is_gated) = (Instant::now(), None, false);
    let fail = |class, message: &str| Some(Err(definite(class, message)));
    let check = |now: Option<&Pod>| {
        let Some(now) = now else {
            return fail(FailureClass::Workload, "the pod was deleted before it started");
        };
        if now.run(container) != Run::Waiting {
            return Some(Ok(()));
        }
        is_gated = now.is_gated();
        let (class, why) = match (now.unschedulable(), now.blocked(container)) {
            (Some(why), _) if is_gated && begun.elapsed() >= GATE_WAIT => {
                return Some(Err(postponed(&why)));
            }
            (_, Some((why, true))) => return fail(FailureClass::Workload, &why),
            (Some(why), _) if !is_gated && begun.elapsed() >= cluster.options.schedule_timeout => {
                return fail(FailureClass::Capacity, &why);
            }
            (Some(why), _) => (FailureClass::Capacity, why),
            (None, Some((why, false))) => (FailureClass::Workload, why),
            (None, None) => {
                last = Some((FailureClass::TimedOut, stuck(cluster, now)));
                return None;
            }
        };
        if last.as_ref().is_none_or(|(_, known)| *known != why) {
            progress(&why);
        }
        last = Some((class, why));
        None
    };
    let result = cluster.wait(ctx.run, pod, in_time(ctx.deadline), check).await;
    result.unwrap_or_else(|| match last {
        Some((_, why)) if is_gated => Err(postponed(&why)),
        // The attempt fails, and the Pod is deleted with its lease.
        Some((class, why)) => Err(definite(class, &why)),
        None => Err(ambiguous("the API server did not report the state of the pod")),
    })
}

fn stuck(cluster: &Cluster, pod: &Pod) -> String {
    let (name, namespace) = (&pod.metadata.name, &cluster.api.target.namespace);
    format!(
        "the pod did not start in time; `kubectl events -n {namespace} --for pod/{name}` shows why"
    )
}

/// Waits until a container has ended, or has run for `time`.
pub(super) async fn finish(
    cluster: &Cluster,
    ctx: &EffectContext,
    pod: &Meta,
    container: &str,
    time: Duration,
) -> Result<End, EffectFailure> {
    started(cluster, ctx, pod, container, |_| ()).await?;
    let until = in_time(ctx.deadline).min(Instant::now() + time);
    let ended =
        |now: Option<&Pod>| now.is_none_or(|it| it.run(container) != Run::Running).then_some(());
    cluster.wait(ctx.run, pod, until, ended).await;
    let now = cluster.pod(pod).await.map_err(|error| ambiguous(&error.to_string()))?;
    let Some(now) = now else { return Ok(End::lost()) };
    Ok(match End::of(cluster, &now, container).await {
        Some(end) => end,
        None => End::timed_out(logs::tail(cluster, &pod.name, container).await),
    })
}
