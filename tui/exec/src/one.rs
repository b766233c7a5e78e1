//! Connects one command to this process's standard streams. Its bytes pass unchanged.

use std::time::Duration;

use driver_api::ExecSession;
use driver_client::DriverClient;
use driver_protocol::ExecRequest;
use executor_plugin::{ExecInput, ExecOutput};
use reconciler_core::effect::ExitStatus;
use tokio::{
    io::{self, AsyncWrite, AsyncWriteExt as _},
    signal::unix::{SignalKind, signal},
    sync::{mpsc, watch},
};
use tui_session::{
    context::who,
    output::exit::{Exit, Failure},
};

use super::terminal::{self, RawMode};

/// How long a reader may hold up the output of an interrupted command.
const STALL_MAX: Duration = Duration::from_secs(4);
/// The exit code of a program that wrote to a closed pipe.
pub(super) const BROKEN_PIPE: u8 = 141;

/// Opens a shell in `slot` on this process's terminal, and returns its exit code.
pub async fn shell(link: &DriverClient, slot: &str) -> Result<u8, Failure> {
    let mut request = ExecRequest::new(slot.to_owned(), Vec::new(), who());
    ask_for_terminal(&mut request);
    attend(link.exec(request).await?, true).await
}

/// Asks for a terminal like this process's own.
pub(super) fn ask_for_terminal(request: &mut ExecRequest) {
    request.terminal = Some(terminal::size());
    request.term = std::env::var("TERM").ok();
}

/// Runs the command to its end, and returns its exit code.
pub(super) async fn attend(session: ExecSession, has_terminal: bool) -> Result<u8, Failure> {
    let ExecSession { input, output, status, stop, .. } = session;
    relay(input, output, async { Ok(status.await?) }, stop, has_terminal).await
}

pub(super) async fn relay(
    input: mpsc::Sender<ExecInput>,
    output: mpsc::Receiver<ExecOutput>,
    status: impl Future<Output = Result<ExitStatus, Failure>>,
    stop: executor_plugin::ExecStop,
    has_terminal: bool,
) -> Result<u8, Failure> {
    let (interrupted, mut resized) = (interruption()?, listen(SignalKind::window_change())?);
    let _raw = has_terminal.then(RawMode::enter);
    let reader = terminal::read_stdin(input.clone());
    let _reader = reader.map_err(|error| Failure::internal("cannot read the input", &error))?;
    let resize = async {
        while resized.recv().await.is_some() && has_terminal {
            drop(input.send(ExecInput::Resize(terminal::size())).await);
        }
        std::future::pending::<()>().await;
    };
    let (is_interrupted, was_interrupted) = watch::channel(false);
    let (mut code, (give_up, is_abandoned)) = (None, watch::channel(false));
    let forward = async {
        code = Some(interrupted.await);
        is_interrupted.send_replace(true);
        give_up.send_replace(!stop.request());
        impatience().await;
    };
    // Dropping the output also ends the command.
    let write = async {
        tokio::select! {
            written = write_output(output, was_interrupted) => written,
            () = until_set(is_abandoned) => Ok(()),
        }
    };
    let finished = tokio::select! {
        finished = async { tokio::join!(status, write) } => Some(finished),
        () = forward => None,
        () = resize => None,
    };
    match (code, finished) {
        (Some(code), _) => Ok(code),
        (None, Some((_, Err(error)))) if error.kind() == io::ErrorKind::BrokenPipe => {
            Ok(BROKEN_PIPE)
        }
        (None, Some((_, Err(error)))) => {
            Err(Failure::internal("cannot write the command's output", &error))
        }
        (None, Some((status, Ok(())))) => exit_code(&status?),
        (None, None) => exit_code(&ExitStatus::Unknown),
    }
}

async fn until_set(mut flag: watch::Receiver<bool>) {
    drop(flag.wait_for(|is_set| *is_set).await);
}

/// Resolves at the next Ctrl-C, which ends the wait for an interrupted command.
pub(super) async fn impatience() {
    if tokio::signal::ctrl_c().await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// The code with which a shell reports `status`.
pub(super) fn exit_code(status: &ExitStatus) -> Result<u8, Failure> {
    let code = match status {
        ExitStatus::Code(code) => u8::try_from(*code).ok(),
        ExitStatus::Signal(signal) => u8::try_from(signal.saturating_add(128)).ok(),
        ExitStatus::Unknown => None,
    };
    code.ok_or_else(|| Failure::new(Exit::Unavailable, "the command's exit status is unknown"))
}

/// Resolves to the exit code for SIGINT, SIGTERM or SIGHUP, whichever arrives first.
pub(super) fn interruption() -> Result<impl Future<Output = u8>, Failure> {
    let mut interrupt = listen(SignalKind::interrupt())?;
    let (mut terminate, mut hangup) =
        (listen(SignalKind::terminate())?, listen(SignalKind::hangup())?);
    Ok(async move {
        tokio::select! {
            _ = hangup.recv() => 129,
            _ = interrupt.recv() => 130,
            _ = terminate.recv() => 143,
        }
    })
}

pub(super) fn listen(kind: SignalKind) -> Result<tokio::signal::unix::Signal, Failure> {
    signal(kind).map_err(|error| Failure::internal("cannot listen for signals", &error))
}

async fn write_output(
    mut output: mpsc::Receiver<ExecOutput>,
    is_interrupted: watch::Receiver<bool>,
) -> io::Result<()> {
    let (mut stdout, mut stderr) = (io::stdout(), io::stderr());
    while let Some(piece) = output.recv().await {
        let written = async {
            match &piece {
                ExecOutput::Stdout(bytes) => write(&mut stdout, bytes).await,
                ExecOutput::Stderr(bytes) => write(&mut stderr, bytes).await,
            }
        };
        let stalled = async {
            until_set(is_interrupted.clone()).await;
            tokio::time::sleep(STALL_MAX).await;
        };
        tokio::select! {
            written = written => written?,
            () = stalled => break,
        }
    }
    Ok(())
}

pub(super) async fn write(to: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    to.write_all(bytes).await?;
    to.flush().await
}
