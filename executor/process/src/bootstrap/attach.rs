//! Connects a person to the terminal of a workload. Nothing that happens to the connection ends the
//! workload or its input.

use std::{io, sync::Arc};

use executor_logs::terminal::replay;
use executor_os::identity::Process;
use executor_plugin::{AccessError, ExecCall, ExecInput, ExecIo, ExecOutput};
use executor_util::task::spawn_blocking;
use reconciler_model::effect::{ExitStatus, NodeRequest};
use rustix::termios::tcsetwinsize;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{UnixStream, unix::pipe::Sender},
    sync::mpsc,
};

use super::streams::{PIECE, winsize};
use crate::{
    context::{ProcessContext, owned_by},
    error::Problem,
    lease::files::LeaseDir,
    os::{
        exit_status::recorded,
        identity::{Liveness, liveness},
    },
    shim::Attachment,
};

enum End {
    Detached,
    Exited,
}

/// Returns the workload's status if it exits, and an unknown one if the person detaches.
pub(crate) async fn run(
    provider: &Arc<ProcessContext>,
    call: &ExecCall,
    io: ExecIo,
) -> Result<ExitStatus, AccessError> {
    let failed = |problem: Problem| AccessError::Failed(problem.message());
    let request = call.node.request.clone();
    let context = Arc::clone(provider);
    let is_piped = call.terminal.is_none();
    let connected = spawn_blocking(move || connect(&context, &request, is_piped)).await;
    let (attachment, dir, process) = connected.map_err(AccessError::failed)?.map_err(failed)?;
    if let Some(size) = call.terminal {
        tcsetwinsize(&attachment.master, winsize(size)).map_err(AccessError::failed)?;
    }
    match relay(attachment, io).await.map_err(AccessError::failed)? {
        End::Detached => Ok(ExitStatus::Unknown),
        End::Exited => {
            let shim = Arc::clone(&provider.shim);
            let ended = spawn_blocking(move || recorded(&shim, &dir, &process)).await;
            let ended = ended.map_err(AccessError::failed)?.map_err(failed)?;
            Ok(ended.map_or(ExitStatus::Unknown, |ended| ended.status))
        }
    }
}

fn connect(
    provider: &ProcessContext,
    request: &NodeRequest,
    is_piped: bool,
) -> Result<(Attachment, LeaseDir, Process), Problem> {
    let dir = provider.dir(&request.slot, request.attempt);
    let owner = owned_by(&dir, request.run, &request.slot, request.attempt)?;
    let owner = owner.ok_or_else(|| Problem::NoLease(dir.path().to_owned()))?;
    let not_running = || Problem::Workload("its workload is not running".to_owned());
    let started = dir.started()?.ok_or_else(not_running)?;
    if matches!(liveness(&started.process, owner.attempt)?, Liveness::Gone) {
        return Err(not_running());
    }
    let socket = started.shim.filter(|shim| shim.terminal).and_then(|shim| shim.socket);
    let opened = socket.ok_or_else(|| io::ErrorKind::NotFound.into()).and_then(|socket| {
        Attachment::open(&provider.env.state_dir, &socket, started.process.pid, is_piped)
    });
    let mut attachment = opened.map_err(|error| {
        Problem::Workload(format!(
            "levelhead-shim does not have its terminal ({error}); restart the node for a new one"
        ))
    })?;
    attachment.recent = replay(attachment.recent, request, &provider.env.secrets).into_bytes();
    Ok((attachment, dir, started.process))
}

async fn relay(attachment: Attachment, io: ExecIo) -> io::Result<End> {
    let ExecIo { input, output, stop, .. } = io;
    let master = Sender::from_owned_fd_unchecked(attachment.master)?;
    attachment.output.set_nonblocking(true)?;
    let socket = UnixStream::from_std(attachment.output)?;
    if !attachment.recent.is_empty() {
        drop(output.send(ExecOutput::Stdout(attachment.recent)).await);
    }
    tokio::select! {
        end = pass_output(socket, &output) => end,
        () = pass_input(master, input) => Ok(End::Detached),
        () = stop.requested(&output) => Ok(End::Detached),
    }
}

async fn pass_output(mut socket: UnixStream, output: &mpsc::Sender<ExecOutput>) -> io::Result<End> {
    loop {
        let mut piece = Vec::with_capacity(PIECE);
        if socket.read_buf(&mut piece).await? == 0 {
            return Ok(End::Exited);
        }
        if output.send(ExecOutput::Stdout(piece)).await.is_err() {
            return Ok(End::Detached);
        }
    }
}

async fn pass_input(mut master: Sender, mut input: mpsc::Receiver<ExecInput>) {
    loop {
        // These calls fail only if the workload has exited, which the output reports.
        match input.recv().await {
            Some(ExecInput::Stdin(bytes)) => drop(master.write_all(&bytes).await),
            Some(ExecInput::Resize(size)) => {
                tcsetwinsize(&master, winsize(size)).unwrap_or_default();
            }
            Some(ExecInput::CloseStdin) | None => return,
        }
    }
}
