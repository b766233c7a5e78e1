//! Connects a person to the terminal of a container. Detaching does not close the workload's input.

use std::time::Duration;

use bollard::query_parameters::ResizeContainerTTYOptions;
use executor_docker_engine::{Engine, container::container_state::Run};
use executor_logs::terminal::replay;
use executor_plugin::{AccessError, ExecCall, ExecInput, ExecIo, ExecOutput, TerminalSize};
use reconciler_model::effect::ExitStatus;
use tokio::sync::{
    broadcast::{self, error::RecvError},
    mpsc,
};

use super::terminal::{Terminal, View};
use crate::context::{Container, DockerContext};

/// The engine may close the connection before it records the exit.
const STATUS_PERIOD: Duration = Duration::from_millis(50);
const STATUS_TRIES: usize = 100;

enum End {
    Detached,
    Disconnected,
}

/// Returns the workload's status if it exits, and an unknown one if the person detaches.
pub(crate) async fn run(
    provider: &DockerContext,
    call: &ExecCall,
    io: ExecIo,
) -> Result<ExitStatus, AccessError> {
    let id = call.node.lease.id.as_str();
    let not_running = || AccessError::failed("its container is not running");
    let container = inspect(provider, id).await?.ok_or_else(not_running)?;
    if !matches!(container.run, Run::Running { .. }) {
        return Err(not_running());
    }
    if !container.takes_keys {
        return Err(AccessError::failed(
            "its container was created with its input closed; set `boot.stdin = \"open\"`, and \
             run `levelhead up` to replace it",
        ));
    }
    let terminal = match provider.terminals.get(id) {
        Some(terminal) => terminal,
        None => Terminal::connect(provider, &container).await.map_err(AccessError::failed)?,
    };
    let View { recent, unfinished, live } = terminal.view().ok_or_else(not_running)?;
    let lock = call.terminal.map(|_| terminal.take_over_queries());
    let _lock = lock.transpose().map_err(AccessError::failed)?;
    if let Some(size) = call.terminal {
        resize(provider, id, size).await;
    }
    let ExecIo { input, output, stop, .. } = io;
    let mut earlier = replay(recent, &call.node.request, &provider.env.secrets).into_bytes();
    earlier.extend(unfinished);
    if !earlier.is_empty() {
        drop(output.send(ExecOutput::Stdout(earlier)).await);
    }
    let end = tokio::select! {
        end = pass_output(live, &output) => end,
        () = pass_input(provider, id, &terminal, input) => End::Detached,
        () = stop.requested(&output) => End::Detached,
    };
    match end {
        End::Detached => Ok(ExitStatus::Unknown),
        End::Disconnected => status(provider, &container).await,
    }
}

async fn inspect(provider: &DockerContext, id: &str) -> Result<Option<Container>, AccessError> {
    provider.inspect(id, Engine::inspect_deadline()).await.map_err(AccessError::failed)
}

/// The status of the workload that was running in `before`. Unknown if the container has been
/// removed or restarted since.
async fn status(provider: &DockerContext, before: &Container) -> Result<ExitStatus, AccessError> {
    for _ in 0..STATUS_TRIES {
        match inspect(provider, &before.id).await?.map(|container| container.run) {
            Some(Run::Ended { status, .. }) => return Ok(status),
            Some(run) if run == before.run => tokio::time::sleep(STATUS_PERIOD).await,
            Some(Run::Running { .. } | Run::Never | Run::Unclear) | None => {
                return Ok(ExitStatus::Unknown);
            }
        }
    }
    Err(AccessError::failed("the engine closed the connection, but the container still runs"))
}

async fn pass_output(
    mut live: broadcast::Receiver<Vec<u8>>,
    output: &mpsc::Sender<ExecOutput>,
) -> End {
    loop {
        match live.recv().await {
            Ok(piece) => {
                if output.send(ExecOutput::Stdout(piece)).await.is_err() {
                    return End::Detached;
                }
            }
            Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return End::Disconnected,
        }
    }
}

async fn pass_input(
    provider: &DockerContext,
    id: &str,
    terminal: &Terminal,
    mut input: mpsc::Receiver<ExecInput>,
) {
    loop {
        match input.recv().await {
            Some(ExecInput::Stdin(bytes)) => terminal.send(&bytes).await,
            Some(ExecInput::Resize(size)) => resize(provider, id, size).await,
            Some(ExecInput::CloseStdin) | None => return,
        }
    }
}

/// This fails if the workload has exited, which its output reports.
async fn resize(provider: &DockerContext, id: &str, size: TerminalSize) {
    let options = ResizeContainerTTYOptions { h: size.rows.into(), w: size.columns.into() };
    let resize =
        |client: bollard::Docker| async move { client.resize_container_tty(id, options).await };
    drop(provider.engine.call(Engine::inspect_deadline(), resize).await);
}
