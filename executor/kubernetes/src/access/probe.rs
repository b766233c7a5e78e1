//! Runs command probes, and gives the cluster's own verdict on a Pod.

use std::time::Duration;

use executor_plugin::{ExecCall, ExecIo, ExecOutput, ProbeCall};
use executor_secret::redact::log_tail::clean;
use reconciler_model::{
    desired::ProbeKind, effect::ExitStatus, observed::ProbeAnswer, redact::Redacted,
};
use tokio::time::timeout;

use super::exec::{self, Command};
use crate::{
    api::objects::Pod,
    context::Cluster,
    lease::identity::{Identity, locate},
    names,
    pod::manifest::values,
};

/// The number of output bytes to keep.
const OUTPUT_MAX: usize = 64 * 1024;
/// The time for killing a command that has timed out. If that fails too, the cluster is at fault.
const KILL_TIME: Duration = Duration::from_secs(8);

pub(crate) async fn run(cluster: &Cluster, call: &ProbeCall) -> ProbeAnswer {
    answer(cluster, call).await.unwrap_or_else(|why| ProbeAnswer::Unknown(why.into()))
}

async fn answer(cluster: &Cluster, call: &ProbeCall) -> Result<ProbeAnswer, String> {
    let failed =
        |text: &str| Ok(ProbeAnswer::Failed(Redacted::new(text.trim_end_matches([':', ' ']))));
    let (run, pod) = locate(&call.lease, Some(&call.workload)).ok_or("the lease is not a pod's")?;
    let cache = cluster.pods(run);
    cache.listed().await.map_err(|error| error.to_string())?;
    let pod = cache.slot(&pod.labels.slot).borrow().named(&pod.name);
    if call.argv.is_empty() {
        return verdict(cluster, call, pod.as_deref()).await;
    }

    let pod = pod.ok_or("the pod was not found")?;
    let identity = Identity::of(&pod.metadata).ok_or("the pod's annotations were changed")?;
    let argv: Result<Vec<_>, _> = {
        let values = values(&call.request, &identity.endpoint.ports);
        call.argv.iter().map(|word| values.fill(word)).collect()
    };
    let argv = argv.map_err(|error| error.to_string())?;
    let command = Command {
        pod: &pod.metadata.name,
        argv: &argv,
        env: &[],
        terminal: None,
        grace: Duration::ZERO,
    };
    let ((io, _, mut pieces), mut bytes) = (ExecIo::channels(), Vec::new());
    let output = &mut bytes;
    // Dropping the output ends the command.
    let collect = async move {
        let read = async {
            while let Some(ExecOutput::Stdout(piece) | ExecOutput::Stderr(piece)) =
                pieces.recv().await
            {
                output.extend(piece.into_iter().take(OUTPUT_MAX.saturating_sub(output.len())));
            }
        };
        drop(timeout(call.timeout, read).await);
    };
    let (status, ()) =
        tokio::join!(timeout(call.timeout + KILL_TIME, exec::run(cluster, &command, io)), collect);
    let status = status.map_err(|_late| "the pod's kubelet does not answer")?;
    let text = cluster.env.secrets.cleaned(&String::from_utf8_lossy(&bytes));
    match status.map_err(|error| error.to_string())? {
        ExitStatus::Code(0) => Ok(ProbeAnswer::Passed),
        ExitStatus::Code(code) => failed(&format!(
            "the command exited with {code}: {}",
            clean(&text, bytes.len() < OUTPUT_MAX)
        )),
        ExitStatus::Signal(_) | ExitStatus::Unknown => failed(&format!(
            "the command timed out after {}",
            executor_util::duration::shown(call.timeout)
        )),
    }
}

/// For readiness, passes once the Pod gets traffic. For liveness, is unknown while a set replaces it.
async fn verdict(
    cluster: &Cluster,
    call: &ProbeCall,
    pod: Option<&Pod>,
) -> Result<ProbeAnswer, String> {
    if call.kind != ProbeKind::Readiness {
        let has_started =
            |pod: &Pod| pod.container(names::NODE).is_some_and(|node| node.started == Some(true));
        if pod.is_none_or(|pod| pod.heals() && (pod.is_deleted() || !has_started(pod))) {
            return Err("Kubernetes is replacing its Pod".to_owned());
        }
        return Ok(ProbeAnswer::Passed);
    }

    let Some(pod) = pod else { return Ok(ProbeAnswer::Failed(Redacted::new("it has no Pod"))) };
    let why = cluster.traffic.admit(cluster, call, pod).await.map_err(|error| error.to_string())?;
    Ok(why.map_or(ProbeAnswer::Passed, |why| ProbeAnswer::Failed(Redacted::new(&why))))
}

/// The arguments of a command, with any placeholders filled as those of a probe are.
pub(crate) fn arguments_of(call: &ExecCall) -> Result<Vec<String>, impl std::fmt::Display + use<>> {
    if !call.has_placeholders {
        return Ok(call.argv.clone());
    }
    let ports =
        call.node.endpoint.as_ref().map(|endpoint| endpoint.ports.clone()).unwrap_or_default();
    let values = values(&call.node.request, &ports);
    call.argv.iter().map(|word| values.fill(word)).collect()
}
