//! Runs a command in a node's container.
//!
//! The API can neither set a command's variables nor end it. So the command is started through
//! `sh`, which does the first and prints its process id for the second. An image without a shell
//! runs the command directly.

use std::{fmt::Write as _, time::Duration};

use executor_plugin::{ExecInput, ExecIo, ExecOutput, TerminalSize};
use futures_util::SinkExt as _;
use k8s_openapi::{api::core::v1::Pod, apimachinery::pkg::apis::meta::v1::Status};
use kube::api::{AttachParams, AttachedProcess};
use reconciler_core::effect::ExitStatus;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    sync::mpsc,
};

use crate::{
    api::{client::limited, error::ApiError},
    context::Cluster,
    names,
    pod::manifest::SECRET_MARK,
};

const BUFFER: usize = 64 * 1024;

pub(crate) struct Command<'a> {
    pub(crate) pod: &'a str,
    /// It may have marked secrets, which the shell takes from the container's variables.
    pub(crate) argv: &'a [String],
    pub(crate) env: &'a [(String, String)],
    pub(crate) terminal: Option<TerminalSize>,
    /// The time between SIGTERM and SIGKILL. With zero, it gets only SIGKILL.
    pub(crate) grace: Duration,
}

/// Runs `command` until it exits or is ended.
pub(crate) async fn run(
    cluster: &Cluster,
    command: &Command<'_>,
    mut io: ExecIo,
) -> Result<ExitStatus, ApiError> {
    let params = AttachParams {
        container: Some(names::NODE.to_owned()),
        stdin: true,
        stdout: true,
        stderr: command.terminal.is_none(),
        tty: command.terminal.is_some(),
        max_stdin_buf_size: Some(BUFFER),
        max_stdout_buf_size: Some(BUFFER),
        max_stderr_buf_size: Some(BUFFER),
    };
    let mut process = start(cluster, command.pod, shell(script(command)), &params).await?;
    let mut stdout = process.stdout();
    let pid = limited(async { Ok(first_line(stdout.as_mut()).await) }).await?;
    if pid.is_none() {
        let status = status_of(&mut process).await;
        let has_secrets = command.argv.iter().any(|word| word.contains(SECRET_MARK));
        if has_secrets || !status.as_ref().is_ok_and(|it| cannot_start(it).is_some()) {
            return exit(status?, &io.output).await;
        }
        process = start(cluster, command.pod, command.argv.to_vec(), &params).await?;
        stdout = process.stdout();
    }
    let stderr = process.stderr();
    let input = forward_input(&mut process, command.terminal, &mut io.input);
    let output = async {
        tokio::join!(
            copy(stdout, ExecOutput::Stdout, &io.output),
            copy(stderr, ExecOutput::Stderr, &io.output)
        )
    };
    let ending = async {
        io.stop.requested(&io.output).await;
        let Some(pid) = pid else { return Ok(()) };
        let params = AttachParams::default().container(names::NODE);
        let script = shell(end_script(pid, command.grace));
        let mut killer = start(cluster, command.pod, script, &params).await?;
        // The end of the command's output usually comes first.
        tokio::time::sleep(command.grace).await;
        limited(status_of(&mut killer)).await.map(drop)
    };
    tokio::select! {
        _ = output => {}
        () = input => {}
        ended = ending => return ended.map(|()| ExitStatus::Unknown),
    }
    if io.output.is_closed() {
        return Ok(ExitStatus::Unknown);
    }
    exit(status_of(&mut process).await?, &io.output).await
}

/// A script that ends the process group of `pid`, or else that process.
fn end_script(pid: u32, grace: Duration) -> String {
    let seconds = grace.as_millis().div_ceil(1_000);
    let ask = format!(
        "signal TERM && signal CONT; waited=0; \
         while [ $waited -lt {seconds} ] && signal 0; do sleep 1; waited=$((waited + 1)); done;"
    );
    let ask = if grace.is_zero() { "" } else { &ask };
    format!("signal() {{ kill -$1 -{pid} || kill -$1 {pid}; }} 2>/dev/null; {ask} signal KILL")
}

fn shell(script: String) -> Vec<String> {
    vec!["sh".to_owned(), "-c".to_owned(), script]
}

fn script(command: &Command<'_>) -> String {
    let quoted = |word: &str| {
        let part = |(index, part): (usize, &str)| {
            if index % 2 == 0 {
                format!("'{}'", part.replace('\'', r"'\''"))
            } else {
                format!("\"${{{part}}}\"")
            }
        };
        word.split(SECRET_MARK).enumerate().map(part).collect::<String>()
    };
    let mut script = "echo $$;".to_owned();
    for (name, value) in command.env {
        let _infallible = write!(script, " export {};", quoted(&format!("{name}={value}")));
    }
    let words: Vec<_> = command.argv.iter().map(|word| quoted(word)).collect();
    format!("{script} exec {}", words.join(" "))
}

async fn start(
    cluster: &Cluster,
    pod: &str,
    argv: Vec<String>,
    params: &AttachParams,
) -> Result<AttachedProcess, ApiError> {
    let pods =
        kube::Api::<Pod>::namespaced(cluster.api.client().await?, &cluster.api.target.namespace);
    limited(async { Ok(pods.exec(pod, argv, params).await?) }).await
}

/// Reads the process id that the shell prints.
async fn first_line(stdout: Option<&mut (impl AsyncRead + Unpin)>) -> Option<u32> {
    let (stdout, mut line) = (stdout?, String::new());
    while !line.ends_with('\n') {
        line.push(stdout.read_u8().await.ok()?.into());
    }
    line.trim().parse().ok()
}

/// Passes on the input. Never returns, because the end of the input does not end the command.
fn forward_input<'a>(
    process: &mut AttachedProcess,
    size: Option<TerminalSize>,
    input: &'a mut mpsc::Receiver<ExecInput>,
) -> impl Future<Output = ()> + use<'a> {
    let (mut stdin, mut sizes) = (process.stdin(), process.terminal_size());
    async move {
        let mut next = size.map(ExecInput::Resize);
        loop {
            let is_open = next.is_some() || {
                next = input.recv().await;
                next.is_some()
            };
            match (next.take().unwrap_or(ExecInput::CloseStdin), &mut stdin, &mut sizes) {
                (ExecInput::Stdin(bytes), Some(stdin), _) => drop(stdin.write_all(&bytes).await),
                (ExecInput::CloseStdin, Some(stdin), None) => drop(stdin.shutdown().await),
                (ExecInput::Resize(size), _, Some(sizes)) => {
                    drop(
                        sizes
                            .send(kube::api::TerminalSize {
                                width: size.columns,
                                height: size.rows,
                            })
                            .await,
                    );
                }
                (ExecInput::Stdin(_) | ExecInput::CloseStdin | ExecInput::Resize(_), ..) => {}
            }
            if !is_open {
                return std::future::pending().await;
            }
        }
    }
}

async fn copy(
    from: Option<impl AsyncRead + Unpin>,
    wrap: fn(Vec<u8>) -> ExecOutput,
    to: &mpsc::Sender<ExecOutput>,
) {
    let Some(mut from) = from else { return };
    loop {
        let mut bytes = Vec::with_capacity(BUFFER);
        if !matches!(from.read_buf(&mut bytes).await, Ok(1..)) {
            return;
        }
        // A command that is being ended must still be able to write.
        drop(to.send(wrap(bytes)).await);
    }
}

async fn status_of(process: &mut AttachedProcess) -> Result<Status, ApiError> {
    let broken = || ApiError::Broken("the connection to the command was lost".to_owned());
    process.take_status().ok_or_else(broken)?.await.ok_or_else(broken)
}

/// The runtime's reason for not starting the program.
fn cannot_start(status: &Status) -> Option<&str> {
    // tidy: reads the messages of Kubernetes
    let message = status.message.as_deref()?;
    let marks = ["exec: \"", "executable file"];
    marks.into_iter().find_map(|mark| message.get(message.find(mark)?..))
}

async fn exit(status: Status, output: &mpsc::Sender<ExecOutput>) -> Result<ExitStatus, ApiError> {
    // tidy: reads the messages of Kubernetes
    if status.status.as_deref() == Some("Success") {
        return Ok(ExitStatus::Code(0));
    }
    let mut causes = status.details.iter().flat_map(|it| it.causes.iter().flatten());
    let code = causes.find(|it| it.reason.as_deref() == Some("ExitCode"));
    if let Some(code) = code.and_then(|it| it.message.as_ref()?.parse().ok()) {
        return Ok(ExitStatus::Code(code));
    }
    let Some(why) = cannot_start(&status) else {
        return Err(ApiError::Broken(status.message.unwrap_or_default()));
    };
    drop(output.send(ExecOutput::Stderr(format!("{why}\n").into_bytes())).await);
    let is_missing = why.contains("not found") || why.contains("no such file");
    Ok(ExitStatus::Code(if is_missing { 127 } else { 126 }))
}

#[cfg(test)]
mod tests {
    use std::{
        io::{BufRead as _, BufReader},
        os::unix::process::{CommandExt as _, ExitStatusExt as _},
        process::{Command, ExitStatus, Stdio},
    };

    use super::*;

    /// Ends a local shell that has `trap`.
    fn ended(trap: &str, grace: Duration) -> ExitStatus {
        let script = format!("trap '{trap}' TERM; echo; while :; do sleep 0.1; done");
        let mut command = Command::new("sh");
        command.args(["-c", &script]).process_group(0).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
        let script = end_script(child.id(), grace);
        let mut killer = Command::new("sh").args(["-c", &script]).spawn().unwrap();
        let status = child.wait().unwrap();
        killer.wait().unwrap();
        status
    }

    #[test]
    fn a_command_has_its_grace_period_and_is_then_killed() {
        assert_eq!(ended("sleep 0.3; exit 7", Duration::from_mins(1)).code(), Some(7));
        assert_eq!(ended("", Duration::from_secs(1)).signal(), Some(9));
        assert_eq!(ended("exit 7", Duration::ZERO).signal(), Some(9));
    }
}
