//! Runs command probes in the node's container.
//!
//! A helper container per probe would cost more than the node, so probes use the engine's `exec`.
//! An exec cannot be killed. One that timed out is remembered, and no other of its kind starts
//! until it ends.

use std::time::Instant;

use bollard::exec::{CreateExecOptions, StartExecOptions, StartExecResults};
use executor_docker_engine::{
    Engine,
    error::{EngineError, Problem},
};
use executor_kit::template::{Values, mount_paths};
use executor_plugin::ProbeCall;
use executor_secret::{Missing, redact::log_tail::clean};
use executor_util::mutex::locked;
use futures_util::StreamExt as _;
use reconciler_model::{
    effect::NodeRequest,
    observed::{LeaseFacts, ProbeAnswer},
    redact::Redacted,
    tree::CollectTree as _,
};

use crate::context::DockerContext;

/// The number of output bytes to keep.
const OUTPUT_MAX: usize = 64 * 1024;

/// The result of a command.
struct Ended {
    code: Option<i64>,
    output: Redacted,
}

/// Runs one probe. A command that times out is left running.
pub(crate) async fn run(provider: &DockerContext, call: &ProbeCall) -> ProbeAnswer {
    if call.argv.is_empty() {
        return super::health::probe(provider, call).await;
    }
    match execute(provider, call).await {
        Ok(None) => {
            let text = format!(
                "the command timed out after {}",
                executor_util::duration::shown(call.timeout)
            );
            ProbeAnswer::Failed(Redacted::new(&text))
        }
        Ok(Some(Ended { code: Some(0), .. })) => ProbeAnswer::Passed,
        Ok(Some(Ended { code: Some(code), output })) => {
            let text = format!("the command exited with {code}: {output}");
            ProbeAnswer::Failed(Redacted::new(text.trim_end_matches([':', ' '])))
        }
        Ok(Some(Ended { code: None, .. })) => ProbeAnswer::Unknown(Redacted::new(
            "the engine did not report the command's exit status",
        )),
        Err(problem @ Problem::Workload(_)) => ProbeAnswer::Failed(problem.message()),
        Err(problem) => ProbeAnswer::Unknown(problem.message()),
    }
}

/// Returns `None` if the command timed out.
async fn execute(provider: &DockerContext, call: &ProbeCall) -> Result<Option<Ended>, Problem> {
    // tidy: reads the messages of the Docker Engine
    let limit = Instant::now() + call.timeout;
    let container = call.lease.id.as_str();
    let key = (container.to_owned(), call.kind);
    let timed_out = locked(&provider.timed_out_execs).get(&key).cloned();
    if let Some(exec) = timed_out {
        if is_running(provider, &exec, limit).await? {
            return Ok(None);
        }
        locked(&provider.timed_out_execs).remove(&key);
    }
    let argv = filled(provider, &call.request, &call.lease, &call.argv, limit).await?;
    let options = CreateExecOptions {
        cmd: Some(argv),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        ..CreateExecOptions::default()
    };
    let make =
        |client: bollard::Docker| async move { client.create_exec(container, options).await };
    let exec = match provider.engine.call(limit, make).await {
        Err(error) if error.is_conflict() && error.message().contains("is paused") => {
            return Err(Problem::Workload("the container is paused".to_owned()));
        }
        response => response?.id,
    };
    locked(&provider.timed_out_execs).insert(key.clone(), exec.clone());
    let Some(output) = collect_output(provider, &exec, limit).await? else { return Ok(None) };
    let inspect = |client: bollard::Docker| async move { client.inspect_exec(&exec).await };
    let code = provider.engine.call(Engine::inspect_deadline(), inspect).await?.exit_code;
    locked(&provider.timed_out_execs).remove(&key);
    Ok(Some(Ended { code, output }))
}

/// Fills the command's placeholders from the container's labels.
pub(super) async fn filled(
    provider: &DockerContext,
    request: &NodeRequest,
    lease: &LeaseFacts,
    argv: &[String],
    limit: Instant,
) -> Result<Vec<String>, Problem> {
    if !argv.iter().any(|text| text.contains('{')) {
        return Ok(argv.to_vec());
    }
    let id = lease.id.as_str();
    let found = provider.inspect(id, limit).await?;
    let container = found.ok_or_else(|| Problem::NoLease(id.to_owned()))?;

    let identity = container.identity_of(request.run, &request.slot, request.attempt.uuid)?;
    let data = identity.data.and_then(|data| data.dir());
    let ports = identity.ports.into_iter().map(|(name, pair)| (name, pair.inside)).collect_tree();
    let values = Values::new(&request.slot, request.attempt.uuid, &request.spec.boot, &ports);
    let mut values = values.with_data(data).with_volumes(mount_paths(&request.spec));
    if argv.iter().any(|text| text.contains("{secret:")) {
        let secrets = provider.env.secrets.of(request.revision).resolve(&request.spec.boot);
        values.secrets = secrets.map_err(|missing| Problem::Secrets(Missing::summary(&missing)))?;
    }
    Ok(argv.iter().map(|text| values.fill(text)).collect::<Result<_, _>>()?)
}

/// Starts an exec and returns its output, or `None` if it timed out.
pub(crate) async fn collect_output(
    provider: &DockerContext,
    exec: &str,
    limit: Instant,
) -> Result<Option<Redacted>, Problem> {
    // tidy: reads the messages of the Docker Engine
    let options = Some(StartExecOptions::default());
    let start = |client: bollard::Docker| async move {
        let mut bytes = Vec::new();
        if let StartExecResults::Attached { mut output, .. } =
            client.start_exec(exec, options).await?
        {
            while let Some(piece) = output.next().await {
                let piece = piece?.into_bytes();
                let room = OUTPUT_MAX.saturating_sub(bytes.len()).min(piece.len());
                bytes.extend_from_slice(piece.get(..room).unwrap_or_default());
            }
        }
        Ok(bytes)
    };
    match provider.engine.call(limit, start).await {
        Ok(bytes) => {
            let text = provider.env.secrets.cleaned(&String::from_utf8_lossy(&bytes));
            Ok(Some(clean(&text, bytes.len() < OUTPUT_MAX)))
        }
        Err(EngineError::TimedOut) => Ok(None),
        // A missing program is the node's fault.
        Err(EngineError::Refused { message, .. }) if message.contains("exec failed") => {
            Err(Problem::Workload(format!("the command cannot be started: {message}")))
        }
        Err(error) => Err(error.into()),
    }
}

/// True if an exec that timed out is still running.
async fn is_running(
    provider: &DockerContext,
    exec: &str,
    limit: Instant,
) -> Result<bool, EngineError> {
    let inspect = |client: bollard::Docker| async move { client.inspect_exec(exec).await };
    match provider.engine.call(limit, inspect).await {
        Ok(found) => Ok(found.running == Some(true)),
        Err(error) if error.is_absence() => Ok(false),
        Err(error) => Err(error),
    }
}
