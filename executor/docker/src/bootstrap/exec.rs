//! Runs a person's command in a node's container, with the engine's `exec`.
//!
//! The engine cannot end an exec. Each command therefore has a mark in its environment, by which a
//! second exec finds and signals its processes. That needs `sh` and `grep` in the image.

use std::{
    convert::Infallible,
    pin::Pin,
    time::{Duration, Instant},
};

use bollard::{
    Docker,
    container::LogOutput,
    exec::{ResizeExecOptions, StartExecOptions, StartExecResults},
};
use executor_docker_engine::{Engine, error::EngineError};
use executor_kit::unique::unique_name;
use executor_plugin::{AccessError, ExecCall, ExecInput, ExecIo, ExecOutput, TerminalSize};
use futures_util::StreamExt as _;
use reconciler_model::effect::ExitStatus;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncWrite, AsyncWriteExt as _},
    sync::mpsc,
};

use crate::context::DockerContext;

/// Sends SIGTERM to the processes whose environment contains `$0`, and kills those that are left
/// after `$1` seconds.
const END_SCRIPT: &str = r#"
signal() {
    left=1
    for p in /proc/[0-9]*; do grep -qs "$0" "$p/environ" && kill -"$1" "${p#/proc/}" && left=0; done
    return $left
}
signal TERM && signal CONT
waited=0
while [ "$waited" -lt "$1" ] && signal 0; do sleep 1; waited=$((waited + 1)); done
signal KILL"#;
/// How long after its grace period a command is given up, as in an image without a shell.
const KILL_TIME: Duration = Duration::from_secs(3);
/// The engine always has keys that detach from a terminal. Its own, Ctrl-P Ctrl-Q, delay Ctrl-P.
pub(super) const DETACH_KEYS: &str = "ctrl-^,ctrl-],ctrl-^,ctrl-]";
/// The start of the message that the engine writes as output if it cannot start the program.
const NOT_STARTED: &[u8] = b"OCI runtime exec failed";
/// The engine may close the streams just before it records the exit.
const STATUS_PERIOD: Duration = Duration::from_millis(20);
const INSPECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs `call` to its end.
pub(crate) async fn run(
    provider: &DockerContext,
    call: &ExecCall,
    io: ExecIo,
) -> Result<ExitStatus, AccessError> {
    if call.attaches {
        return Box::pin(super::attach::run(provider, call, io)).await;
    }
    if call.is_own || call.has_ended {
        return Box::pin(super::stand_in::run(provider, call, io)).await;
    }
    let mut call = call.clone();
    if call.has_placeholders {
        let limit = Instant::now() + INSPECT_TIMEOUT;
        let filled =
            super::probe::filled(provider, &call.node.request, &call.node.lease, &call.argv, limit)
                .await;
        call.argv = filled.map_err(|problem| AccessError::Failed(problem.message()))?;
    }
    in_container(provider, &call, io).await
}

pub(super) async fn in_container(
    provider: &DockerContext,
    call: &ExecCall,
    io: ExecIo,
) -> Result<ExitStatus, AccessError> {
    // tidy: reads the messages of the Docker Engine
    execute(provider, call, io).await.map_err(|error| {
        if error.is_absence() || error.message().contains("is not running") {
            AccessError::failed("its container is not running")
        } else {
            AccessError::failed(error.message())
        }
    })
}

async fn execute(
    provider: &DockerContext,
    call: &ExecCall,
    io: ExecIo,
) -> Result<ExitStatus, EngineError> {
    let mark = format!("LEVELHEAD_EXEC={}", unique_name());
    let env = call.env.iter().map(|(name, value)| format!("{name}={value}"));
    let config = json!({
        "Cmd": call.argv,
        "Env": env.chain([mark.clone()]).collect::<Vec<_>>(),
        "Tty": call.terminal.is_some(),
        "ConsoleSize": call.terminal.map(|size| [size.rows, size.columns]),
        "DetachKeys": DETACH_KEYS,
        "AttachStdin": true, "AttachStdout": true, "AttachStderr": true,
    });
    let (id, started) = start(provider, call, &config).await?;
    let StartExecResults::Attached { mut output, input } = started else {
        return Ok(ExitStatus::Unknown);
    };
    let client = provider.engine.client().await?;
    let relay = async {
        let (mut is_first, mut not_started) = (true, None);
        while let Some(piece) = output.next().await {
            // The engine resets the connection if the command leaves input unread.
            let Ok(piece) = piece else { break };
            let is_stderr = matches!(piece, LogOutput::StdErr { .. });
            let bytes = Vec::from(piece.into_bytes());
            if std::mem::take(&mut is_first) && bytes.starts_with(NOT_STARTED) {
                not_started = Some(shell_code(&String::from_utf8_lossy(&bytes)));
            }
            let is_stderr = is_stderr || not_started.is_some();
            let piece =
                if is_stderr { ExecOutput::Stderr(bytes) } else { ExecOutput::Stdout(bytes) };
            drop(io.output.send(piece).await);
        }
        let status = status(provider, &id).await?;
        let is_unstarted = matches!(status, ExitStatus::Code(126..=128));
        Ok(not_started.filter(|_| is_unstarted).map_or(status, ExitStatus::Code))
    };
    let end = async {
        io.stop.requested(&io.output).await;
        let seconds = call.grace.as_millis().div_ceil(1_000).to_string();
        start(provider, call, &json!({ "Cmd": ["sh", "-c", END_SCRIPT, mark, seconds] })).await?;
        tokio::time::sleep(call.grace.saturating_add(KILL_TIME)).await;
        Ok(ExitStatus::Unknown)
    };
    tokio::select! {
        status = end => status,
        status = relay => status,
        never = relay_input(&client, &id, call.terminal, input, io.input) => match never {},
    }
}

/// Creates an exec and starts it. Returns its id and its streams.
async fn start(
    provider: &DockerContext,
    call: &ExecCall,
    config: &Value,
) -> Result<(String, StartExecResults), EngineError> {
    let limit = Engine::inspect_deadline();
    let path = format!("/containers/{}/exec", call.node.lease.id);
    let created = provider.engine.post(&path, config, limit).await?;
    let id = created.get("Id").and_then(Value::as_str).unwrap_or_default();
    // Without `tty` here the output of a terminal is framed too, so no byte is taken for a header.
    let detach = config.get("AttachStdout").is_none();
    let options = StartExecOptions { detach, tty: false, output_capacity: Some(64 * 1_024) };
    let start = |client: Docker| async move { client.start_exec(id, Some(options)).await };
    Ok((id.to_owned(), provider.engine.call(limit, start).await?))
}

/// The code with which a shell would report that it could not start a program.
fn shell_code(why: &str) -> i32 {
    // tidy: reads the messages of the Docker Engine
    if why.contains("not found") || why.contains("no such file") { 127 } else { 126 }
}

/// Waits for the exit status. The command may have closed its output long before.
async fn status(provider: &DockerContext, id: &str) -> Result<ExitStatus, EngineError> {
    let mut period = STATUS_PERIOD;
    loop {
        let inspect = |client: Docker| async move { client.inspect_exec(id).await };
        let found = provider.engine.call(Engine::inspect_deadline(), inspect).await?;
        if found.running != Some(true) {
            let code = found.exit_code.and_then(|code| i32::try_from(code).ok());
            return Ok(code.map_or(ExitStatus::Unknown, ExitStatus::Code));
        }
        tokio::time::sleep(period).await;
        period = (period * 2).min(Duration::from_secs(1));
    }
}

/// Passes input to the command. Input that it no longer reads is dropped.
async fn relay_input(
    client: &Docker,
    id: &str,
    terminal: Option<TerminalSize>,
    mut stdin: Pin<Box<dyn AsyncWrite + Send>>,
    mut input: mpsc::Receiver<ExecInput>,
) -> Infallible {
    // Engines before API 1.42 ignore the size with which an exec is created.
    let mut next = terminal.map(ExecInput::Resize);
    loop {
        let item = if next.is_some() { next.take() } else { input.recv().await };
        match item {
            Some(ExecInput::Stdin(bytes)) => {
                drop(stdin.write_all(&bytes).await);
                drop(stdin.flush().await);
            }
            Some(ExecInput::Resize(TerminalSize { columns: width, rows: height })) => {
                drop(client.resize_exec(id, ResizeExecOptions { height, width }).await);
            }
            Some(ExecInput::CloseStdin) | None => break,
        }
    }
    // A terminal cannot be half closed, so type Ctrl-D.
    drop(if terminal.is_some() { stdin.write_all(b"\x04").await } else { stdin.shutdown().await });
    while input.recv().await.is_some() {}
    std::future::pending().await
}
