//! Starts the agent's workload and runs its probes.

use std::{
    ffi::OsString,
    io,
    os::fd::OwnedFd,
    process::{ChildStdin, Command, Stdio},
    time::Duration,
};

use executor_agent_api::workload_env;
use executor_kit::{
    pause,
    probe::{Route, over_network, with_secrets},
    program::DIRS_VAR,
};
use executor_os::{
    descendants::{descendants, die_with_parent},
    executable,
    tag::{Role, Tag},
};
use executor_util::task::SpawnBoxed as _;
use reconciler_model::{desired::ProbeCheck, effect::ExitStatus, observed::ProbeAnswer};
use rustix::process::{Signal, getpid, kill_process};
use tokio::{sync::oneshot, task::JoinSet, time::timeout};

use super::{
    children::{Children, Group},
    output::{Tail, forward_output},
    protocol::{Answer, CERT_VAR, DRIVER_VAR, FENCE_VAR, PORTS_VAR, ProbeRequest, TOKEN_VAR},
    settings::LocalNode,
};

/// How long to wait for remaining output after the workload exits. Leftover processes may hold its
/// pipes open.
const DRAIN_TIME: Duration = Duration::from_millis(500);

/// A running workload.
#[derive(Debug)]
pub(super) struct Workload {
    pub(super) group: Group,
    pub(super) end: oneshot::Receiver<ExitStatus>,
    pumps: JoinSet<io::Result<()>>,
    out: Tail,
    err: Tail,
    /// Keeps its standard input open.
    _stdin: Option<ChildStdin>,
}

impl Workload {
    /// Starts `argv` with the agent's environment, minus the agent's own variables.
    pub(super) fn start(
        children: &mut Children,
        argv: &[OsString],
        open_stdin: bool,
    ) -> io::Result<Self> {
        // Start it through this program, which arranges for it to die with the agent.
        let mut command = command(&[executable::running().into()])?;
        command.args(["agent", "--below", &std::process::id().to_string(), "--"]).args(argv);
        command.stdin(if open_stdin { Stdio::piped() } else { Stdio::null() });
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut started = children.start(&mut command)?;
        let (mut pumps, out, err) = (JoinSet::new(), Tail::default(), Tail::default());
        if let Some(pipe) = started.child.stdout.take() {
            pumps.spawn_boxed(forward_output(
                OwnedFd::from(pipe),
                tokio::io::stdout(),
                out.clone(),
            ));
        }
        if let Some(pipe) = started.child.stderr.take() {
            pumps.spawn_boxed(forward_output(
                OwnedFd::from(pipe),
                tokio::io::stderr(),
                err.clone(),
            ));
        }
        Ok(Self {
            group: started.group,
            end: started.end,
            pumps,
            out,
            err,
            _stdin: started.child.stdin,
        })
    }

    /// The output tail, if it changed since the last call. Standard error takes precedence.
    pub(super) fn new_output(&self) -> Option<String> {
        let (out, err) = (self.out.take_changed(), self.err.take_changed());
        err.filter(|text| !text.is_empty()).or(out)
    }

    /// The output tail after the workload has exited: standard error, or standard output if that is
    /// empty.
    pub(super) async fn final_output(&mut self) -> String {
        let drained = async { while self.pumps.join_next().await.is_some() {} };
        if timeout(DRAIN_TIME, drained).await.is_err() {
            tracing::debug!("a leftover process holds the workload's output open");
        }
        let err = self.err.text();
        if err.is_empty() { self.out.text() } else { err }
    }
}

/// Replaces this process with `argv`, set up to be killed when its parent exits.
///
/// `agent` is the process id of the parent. The kernel clears the parent-death signal if the
/// program changes its user or group.
///
/// # Errors
///
/// Returns only on failure: if the agent has already exited, or `argv` cannot be executed.
pub fn exec_as_agent_child(agent: u32, argv: &[OsString]) -> io::Error {
    use std::os::unix::process::{CommandExt as _, parent_id};
    let exec = || -> io::Result<io::Error> {
        die_with_parent()?;
        if parent_id() != agent {
            return Err(io::Error::other("the agent has already exited"));
        }
        Ok(command(argv)?.exec())
    };
    exec().unwrap_or_else(|error| error)
}

/// The probes in progress.
#[derive(Debug, Default)]
pub(super) struct Probes(JoinSet<(u64, Answer)>);

impl Probes {
    /// Starts a probe. Its result comes from [`Self::next`].
    pub(super) fn start(
        &mut self,
        children: &mut Children,
        node: &LocalNode,
        request: ProbeRequest,
    ) {
        let ProbeRequest { id, check, options, timeout_ms } = request;
        let time = Duration::from_millis(timeout_ms);
        let ProbeCheck::Exec { argv } = &check else {
            let endpoint = node.endpoint.clone();
            self.0.spawn_boxed(async move {
                // The agent has the node's secrets in its environment, so none is sent with the
                // request.
                let options = match with_secrets(&options, |name| std::env::var(name).ok()) {
                    Ok(options) => options,
                    Err(why) => return (id, Answer::Unknown(why)),
                };
                let route = Route { endpoint: &endpoint, translated: None, relay: None };
                let answer = match pause::timeout(time, over_network(&check, &options, route)).await
                {
                    Ok(Some(answer)) => to_answer(answer),
                    Ok(None) => Answer::Unknown("the probe has no network check".to_owned()),
                    Err(_late) => timed_out(time),
                };
                (id, answer)
            });
            return;
        };
        // Each run has its own tag, so that probes that overlap do not kill each other.
        let tag = Tag::new(&id.to_le_bytes(), node.attempt, Role::ANY_PROBE);
        let filled = node.filled(argv);
        let started = filled.and_then(|argv| command(&argv)).and_then(|mut command| {
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
            command.envs(tag.variable());
            tag.lend(|| children.start(&mut command))
        });
        self.0.spawn_boxed(async move {
            let started = match started {
                Ok(started) => started,
                Err(error) => {
                    return (id, Answer::Failed(format!("cannot start the command: {error}")));
                }
            };
            let ended = pause::timeout(time, started.end).await;
            // Also kill any processes that it left in the background.
            started.group.signal(Signal::KILL);
            kill_tagged(tag);
            let answer = match ended {
                Ok(Ok(ExitStatus::Code(0))) => Answer::Passed,
                Ok(Ok(ExitStatus::Code(code))) => {
                    Answer::Failed(format!("the command exited with {code}"))
                }
                Ok(Ok(ExitStatus::Signal(signal))) => {
                    Answer::Failed(format!("the command was killed by signal {signal}"))
                }
                Ok(Ok(ExitStatus::Unknown) | Err(_)) => {
                    Answer::Unknown("the command's exit status is unknown".to_owned())
                }
                Err(_late) => timed_out(time),
            };
            (id, answer)
        });
    }

    /// Waits for the next result. Stays pending while no probe is running.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future loses no result.
    pub(super) async fn next(&mut self) -> (u64, Answer) {
        loop {
            match self.0.join_next().await {
                Some(Ok(answer)) => return answer,
                Some(Err(error)) => tracing::warn!(%error, "a probe task failed"),
                None => std::future::pending().await,
            }
        }
    }
}

/// Kills the processes below the agent that carry `tag`.
fn kill_tagged(tag: Tag) {
    for pid in descendants(getpid()).into_iter().filter(|pid| Tag::of(*pid) == Some(tag)) {
        kill_process(pid, Signal::KILL).unwrap_or_default();
    }
}

fn timed_out(time: Duration) -> Answer {
    Answer::Failed(format!("timed out after {}", executor_util::duration::shown(time)))
}

fn to_answer(answer: ProbeAnswer) -> Answer {
    match answer {
        ProbeAnswer::Passed => Answer::Passed,
        ProbeAnswer::Failed(why) => Answer::Failed(why.to_string()),
        ProbeAnswer::Unknown(why) => Answer::Unknown(why.to_string()),
    }
}

/// Builds a command that does not inherit the agent's own variables.
fn command(argv: &[OsString]) -> io::Result<Command> {
    let Some((program, rest)) = argv.split_first() else {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "the command is empty"));
    };
    let mut command = Command::new(program);
    command.args(rest);
    for own in [DRIVER_VAR, CERT_VAR, TOKEN_VAR, FENCE_VAR, PORTS_VAR, DIRS_VAR] {
        command.env_remove(own);
    }
    for own in workload_env::VARS {
        command.env_remove(own);
    }
    Ok(command)
}
