//! Runs a person's command beside a workload, with the same environment, user and limits.
//!
//! The shim starts it like a probe, so it kills the command's processes when the command exits or
//! this process dies. The command also ends with the workload.

use std::{sync::Arc, thread, time::Duration};

use executor_kit::program::LookupError;
use executor_os::held::Held;
use executor_plugin::{AccessError, ExecCall, ExecIo, ExecOutput};
use executor_util::task::spawn_blocking;
use reconciler_model::effect::ExitStatus;
use rustix::process::{Pid, Signal};
use tokio::{sync::oneshot, time::timeout};

use super::{
    prepare::Preparation,
    streams::{Streams, relay_input, relay_output},
};
use crate::{
    context::{ProcessContext, owned_by},
    error::Problem,
    os::{
        exit_status::{deadline_in, send, send_to_group, wait},
        identity::{Liveness, liveness},
    },
    shim::{PIPES, Spawned},
};

/// A command that was started. Dropping this kills it.
struct Command {
    /// `None` if it has already exited.
    process: Option<(Pid, Held)>,
    ended: oneshot::Receiver<Result<ExitStatus, Problem>>,
}

/// The reason why a command did not start.
enum NotStarted {
    /// The program is at fault. A shell would exit with this code.
    Program(i32, String),
    Node(Problem),
}

impl From<Problem> for NotStarted {
    fn from(problem: Problem) -> Self {
        Self::Node(problem)
    }
}

/// Runs `call` to its end.
pub(crate) async fn run(
    provider: &Arc<ProcessContext>,
    call: &ExecCall,
    io: ExecIo,
) -> Result<ExitStatus, AccessError> {
    let failed = |problem: Problem| AccessError::Failed(problem.message());
    let (provider, grace, mut call) = (Arc::clone(provider), call.grace, call.clone());
    if call.is_own {
        let program = executor_kit::executable::local_path().map_err(AccessError::failed)?;
        call.argv.insert(0, program.to_string_lossy().into_owned());
    }
    let started = spawn_blocking(move || start(&provider, &call)).await;
    let (mut command, streams, workload) = match started.map_err(AccessError::failed)? {
        Ok(started) => started,
        Err(NotStarted::Node(problem)) => return Err(failed(problem)),
        Err(NotStarted::Program(code, why)) => {
            let text = format!("levelhead: {why}\n");
            drop(io.output.send(ExecOutput::Stderr(text.into_bytes())).await);
            return Ok(ExitStatus::Code(code));
        }
    };
    let (stdin, outputs) = streams.into_async().map_err(AccessError::failed)?;
    let ExecIo { input, output, stop, .. } = io;
    let (exited, has_exited) = tokio::sync::watch::channel(false);
    let workload_exited = async {
        match &workload {
            Some(workload) => workload.exited().await,
            None => std::future::pending().await,
        }
    };
    let finish = async {
        tokio::select! {
            ended = &mut command.ended => ended,
            () = stop.requested(&output) => command.end(grace).await,
            () = workload_exited => command.end(grace).await,
        }
    };
    let supervise = async {
        let ended = tokio::select! {
            ended = finish => ended,
            never = relay_input(stdin, input) => match never {},
        };
        exited.send_replace(true);
        ended
    };
    let (ended, ()) = tokio::join!(supervise, relay_output(outputs, &output, has_exited));
    ended.unwrap_or(Err(Problem::Crashed)).map_err(failed)
}

/// Starts the command. Also returns the workload that it ends with.
fn start(
    provider: &ProcessContext,
    call: &ExecCall,
) -> Result<(Command, Streams, Option<Held>), NotStarted> {
    let request = &call.node.request;
    let dir = provider.dir(&request.slot, request.attempt);
    let owner = owned_by(&dir, request.run, &request.slot, request.attempt)?;
    let owner = owner.ok_or_else(|| Problem::NoLease(dir.path().to_owned()))?;
    let workload = dir.started()?.map(|it| liveness(&it.process, owner.attempt)).transpose()?;
    let workload = match workload {
        _ if call.is_own => None,
        Some(Liveness::Running(workload)) => Some(workload),
        _ if call.has_ended => None,
        Some(Liveness::Gone) | None => {
            return Err(Problem::Workload("its workload is not running".to_owned()).into());
        }
    };
    let preparation = Preparation::new(provider, &dir, &owner, request)?;
    let mut call = call.clone();
    if call.has_placeholders {
        (_, call.argv) = preparation.resolve(&call.argv)?;
    }
    let name = call.argv.first().map_or("", String::as_str);
    let program = preparation.find_from_workdir(name).map_err(|error| {
        let code = if matches!(error, LookupError::NotExecutable(_)) { 126 } else { 127 };
        NotStarted::Program(code, error.to_string())
    })?;
    let mut launch = preparation.exec(&program, &call)?;
    let (streams, child_ends) = Streams::open(call.terminal, &provider.env.state_dir.join(PIPES))
        .map_err(Problem::io("open", "the command's streams"))?;
    launch.streams = Some(child_ends.paths.clone());
    let spawned = match provider.shim.start_exec(&dir, owner.attempt, launch) {
        Err(Problem::Workload(why)) => return Err(NotStarted::Program(126, why)),
        spawned => spawned?,
    };
    drop(child_ends);
    let process = match liveness(&spawned.process, owner.attempt)? {
        Liveness::Running(held) => spawned.process.pid().map(|pid| (pid, held)),
        Liveness::Gone => None,
    };
    // A shell may stay open for days, so it does not take a thread of the blocking pool.
    let (sender, ended) = oneshot::channel();
    let waiter = thread::Builder::new().name("exec".to_owned());
    let waiter = waiter.spawn(move || drop(sender.send(wait_for_exit(spawned))));
    waiter.map_err(Problem::io("wait for", program))?;
    Ok((Command { process, ended }, streams, workload))
}

fn wait_for_exit(mut spawned: Spawned) -> Result<ExitStatus, Problem> {
    loop {
        if let Some(ended) = spawned.wait(deadline_in(Duration::MAX))? {
            return Ok(ended.status);
        }
    }
}

impl Command {
    /// Sends SIGTERM, and SIGKILL after `grace`. SIGCONT lets a suspended command handle it.
    async fn end(
        &mut self,
        grace: Duration,
    ) -> Result<Result<ExitStatus, Problem>, oneshot::error::RecvError> {
        if let Some((pid, held)) = &self.process
            && wait(held, deadline_in(Duration::ZERO)).is_ok_and(|exited| !exited)
        {
            for signal in [Signal::TERM, Signal::CONT] {
                drop(send_to_group(*pid, signal));
            }
        }
        if let Ok(ended) = timeout(grace, &mut self.ended).await {
            return ended;
        }
        self.kill();
        (&mut self.ended).await
    }

    fn kill(&self) {
        if let Some((pid, held)) = &self.process {
            drop(send(*pid, held, Signal::KILL));
        }
    }
}

impl Drop for Command {
    fn drop(&mut self) {
        self.kill();
    }
}
