//! Runs a command in a node's container.
//!
//! The API can neither set a command's variables nor end it, and it reports success when it has
//! lost the exit status. So the command is started through `sh`, which sets the variables, prints
//! the process ids and reports the status. An image without a shell runs the command directly.

use std::{
    fmt::Write as _,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use executor_plugin::{ExecInput, ExecIo, ExecOutput, TerminalSize};
use futures_util::SinkExt as _;
use k8s_openapi::{api::core::v1::Pod, apimachinery::pkg::apis::meta::v1::Status};
use kube::api::{AttachParams, AttachedProcess};
use reconciler_model::effect::ExitStatus;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    sync::{Notify, mpsc},
    time::timeout,
};
use uuid::Uuid;

use super::exit_report::ExitReport;
use crate::{
    api::{client::limited, error::ApiError},
    context::Cluster,
    names,
    pod::manifest::SECRET_MARK,
};

const BUFFER: usize = 64 * 1024;
/// The longest time for which output is held back because it may be the start of the exit report.
const HOLD: Duration = Duration::from_secs(2);
/// The silence after the exit report that ends the output. The runtime may lose an early end of the
/// input, and the shell then never closes its streams.
const LINGER: Duration = Duration::from_secs(5);
const LOST: &str = "the connection ended before the command's exit status arrived, so its result is \
    unknown and it may still run";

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
    let has_input = !(io.input.is_closed() && io.input.is_empty());
    let params = AttachParams {
        container: Some(names::NODE.to_owned()),
        stdin: has_input || command.terminal.is_some(),
        stdout: true,
        stderr: command.terminal.is_none(),
        tty: command.terminal.is_some(),
        max_stdin_buf_size: Some(BUFFER),
        max_stdout_buf_size: Some(BUFFER),
        max_stderr_buf_size: Some(BUFFER),
    };
    let mut report = ExitReport::new(Uuid::new_v4());
    let mut process = start(cluster, command.pod, shell(script(command, &report)), &params).await?;
    let mut stdout = process.stdout();
    let ids = limited(async { Ok(first_line(stdout.as_mut()).await) }).await?;
    if ids.is_none() {
        let status = status_of(&mut process).await?;
        let has_secrets = command.argv.iter().any(|word| word.contains(SECRET_MARK));
        if has_secrets || cannot_start(&status).is_none() {
            return failure(status, &io.output).await;
        }
        process = start(cluster, command.pod, command.argv.to_vec(), &params).await?;
        stdout = process.stdout();
    }
    let (stderr, exited) = (process.stderr(), Notify::new());
    let input = forward_input(&mut process, command.terminal, &mut io.input, &exited);
    let output = copy_output(stdout, stderr, &mut report, &exited, &io.output);
    let ending = async {
        io.stop.requested(&io.output).await;
        let Some(ids) = ids else { return Ok(()) };
        let params = AttachParams::default().container(names::NODE);
        let script = shell(end_script(ids, command.grace));
        let mut killer = start(cluster, command.pod, script, &params).await?;
        // The end of the command's output usually comes first.
        tokio::time::sleep(command.grace).await;
        limited(status_of(&mut killer)).await.map(drop)
    };
    tokio::select! {
        () = output => {}
        () = input => {}
        ended = ending => return ended.map(|()| ExitStatus::Unknown),
    }
    if io.output.is_closed() {
        return Ok(ExitStatus::Unknown);
    }
    if let Some(code) = report.code() {
        return Ok(ExitStatus::Code(code));
    }
    let status = status_of(&mut process).await?;
    // Without a shell, the API server's word is all there is.
    if ids.is_none() && is_success(&status) {
        return Ok(ExitStatus::Code(0));
    }
    failure(status, &io.output).await
}

/// True if the runtime has found the container running, even if its image lacks `false`. A success
/// would prove nothing.
pub(crate) async fn is_alive(cluster: &Cluster, pod: &str) -> bool {
    let params = AttachParams::default().container(names::NODE);
    let run = async {
        status_of(&mut start(cluster, pod, vec!["false".to_owned()], &params).await?).await
    };
    limited(run)
        .await
        .is_ok_and(|status| exit_code(&status) == Some(1) || cannot_start(&status).is_some())
}

/// The process ids of a command and of the shell that waits for it.
#[derive(Clone, Copy)]
struct Ids {
    shell: u32,
    command: u32,
}

/// A script that ends the command's own process group, or else that of its shell, or else the
/// command alone.
fn end_script(Ids { shell, command }: Ids, grace: Duration) -> String {
    let seconds = grace.as_millis().div_ceil(1_000);
    let ask = format!(
        "signal TERM && signal CONT; waited=0; \
         while [ $waited -lt {seconds} ] && signal 0; do sleep 1; waited=$((waited + 1)); done;"
    );
    let ask = if grace.is_zero() { "" } else { &ask };
    let signal = format!("kill -$1 -{command} || kill -$1 -{shell} || kill -$1 {command}");
    format!("signal() {{ {signal}; }} 2>/dev/null; {ask} signal KILL")
}

fn shell(script: String) -> Vec<String> {
    vec!["sh".to_owned(), "-c".to_owned(), script]
}

/// The shell outlives the signals that end the command, and its own messages are dropped.
fn script(command: &Command<'_>, report: &ExitReport) -> String {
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
    let mut script =
        "trap : HUP INT QUIT TERM; exec 3>&2 2>/dev/null; (set -- \"$(command -v sh)\";".to_owned();
    for (name, value) in command.env {
        let _infallible = write!(script, " export {};", quoted(&format!("{name}={value}")));
    }
    let words = command.argv.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
    // The runtime drops the connection, and the output with it, if input arrives after the exit.
    let drain = if command.terminal.is_none() { "cat >/dev/null;" } else { "" };
    format!(
        "{script} exec \"$1\" -c 'echo $PPID $$; exec \"$@\" 2>&3 3>&-' sh {words} ); \
         status=$?; {}; {drain} exit $status",
        report.command("$status")
    )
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

/// Reads the process ids that the shell prints.
async fn first_line(stdout: Option<&mut (impl AsyncRead + Unpin)>) -> Option<Ids> {
    let (stdout, mut line) = (stdout?, String::new());
    while !line.ends_with('\n') {
        line.push(stdout.read_u8().await.ok()?.into());
    }
    let (shell, command) = line.trim().split_once(' ')?;
    // `kill -1` and `kill -0` would reach other processes.
    let id = |text: &str| text.parse().ok().filter(|id| *id > 1);
    Some(Ids { shell: id(shell)?, command: id(command)? })
}

/// Passes on the input until the command has `exited`. Never returns, because the end of the input
/// does not end the command.
fn forward_input<'a>(
    process: &mut AttachedProcess,
    size: Option<TerminalSize>,
    input: &'a mut mpsc::Receiver<ExecInput>,
    exited: &'a Notify,
) -> impl Future<Output = ()> + use<'a> {
    let (mut stdin, mut sizes) = (process.stdin(), process.terminal_size());
    async move {
        let mut next = size.map(ExecInput::Resize);
        loop {
            let is_open = next.is_some() || {
                next = tokio::select! {
                    biased;
                    () = exited.notified() => None,
                    next = input.recv() => next,
                };
                next.is_some()
            };
            match (next.take().unwrap_or(ExecInput::CloseStdin), &mut stdin, &mut sizes) {
                (ExecInput::Stdin(bytes), Some(stdin), _) => drop(stdin.write_all(&bytes).await),
                (ExecInput::CloseStdin, Some(stdin), None) => drop(stdin.shutdown().await),
                (ExecInput::Resize(size), _, Some(sizes)) => {
                    let size = kube::api::TerminalSize { width: size.columns, height: size.rows };
                    drop(sizes.send(size).await);
                }
                (ExecInput::Stdin(_) | ExecInput::CloseStdin | ExecInput::Resize(_), ..) => {}
            }
            if !is_open {
                return std::future::pending().await;
            }
        }
    }
}

/// The next piece of a stream, or `None` at its end. This is cancel safe.
async fn piece(from: Option<&mut (impl AsyncRead + Unpin)>) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(BUFFER);
    matches!(from?.read_buf(&mut bytes).await, Ok(1..)).then_some(bytes)
}

/// Passes on both streams until they end, or fall silent after the exit report.
async fn copy_output(
    stdout: Option<impl AsyncRead + Unpin>,
    stderr: Option<impl AsyncRead + Unpin>,
    report: &mut ExitReport,
    exited: &Notify,
    to: &mpsc::Sender<ExecOutput>,
) {
    let is_over = AtomicBool::new(false);
    let stdout = async {
        copy_stdout(stdout, report, exited, to).await;
        is_over.store(report.code().is_some(), Ordering::Relaxed);
    };
    tokio::join!(stdout, copy_stderr(stderr, &is_over, to));
}

/// Passes on the output without the exit report, and announces that report.
async fn copy_stdout(
    mut from: Option<impl AsyncRead + Unpin>,
    report: &mut ExitReport,
    exited: &Notify,
    to: &mpsc::Sender<ExecOutput>,
) {
    loop {
        let next = piece(from.as_mut());
        let next = match report.code() {
            Some(_) => Some(timeout(LINGER, next).await.unwrap_or_default()),
            None if report.is_holding() => timeout(HOLD, next).await.ok(),
            None => Some(next.await),
        };
        let has_ended = matches!(next, Some(None));
        let bytes = match next.flatten() {
            Some(bytes) => report.filter(bytes),
            None => report.release(),
        };
        if report.code().is_some() {
            exited.notify_one();
        }
        // A command that is being ended must still be able to write.
        if !bytes.is_empty() {
            drop(to.send(ExecOutput::Stdout(bytes)).await);
        }
        if has_ended {
            return;
        }
    }
}

async fn copy_stderr(
    mut from: Option<impl AsyncRead + Unpin>,
    is_over: &AtomicBool,
    to: &mpsc::Sender<ExecOutput>,
) {
    loop {
        match timeout(LINGER, piece(from.as_mut())).await {
            Ok(Some(bytes)) => drop(to.send(ExecOutput::Stderr(bytes)).await),
            Err(_silent) if !is_over.load(Ordering::Relaxed) => {}
            Ok(None) | Err(_) => return,
        }
    }
}

async fn status_of(process: &mut AttachedProcess) -> Result<Status, ApiError> {
    let broken = || ApiError::Broken(LOST.to_owned());
    process.take_status().ok_or_else(broken)?.await.ok_or_else(broken)
}

/// The runtime's reason for not starting the program.
fn cannot_start(status: &Status) -> Option<&str> {
    // tidy: reads the messages of Kubernetes
    let message = status.message.as_deref()?;
    let marks = ["exec: \"", "executable file"];
    marks.into_iter().find_map(|mark| message.get(message.find(mark)?..))
}

fn exit_code(status: &Status) -> Option<i32> {
    let mut causes = status.details.iter().flat_map(|details| details.causes.iter().flatten());
    causes.find(|cause| cause.reason.as_deref() == Some("ExitCode"))?.message.as_ref()?.parse().ok()
}

fn is_success(status: &Status) -> bool {
    status.status.as_deref() == Some("Success")
}

/// The end of a command that has not reported its own status. It is never a success.
async fn failure(
    status: Status,
    output: &mpsc::Sender<ExecOutput>,
) -> Result<ExitStatus, ApiError> {
    // tidy: reads the messages of Kubernetes
    if is_success(&status) {
        return Err(ApiError::Broken(LOST.to_owned()));
    }
    if let Some(code) = exit_code(&status) {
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
    use std::{os::unix::process::ExitStatusExt as _, process::Stdio};

    use super::*;

    /// Runs `body` through the script in a local shell whose input stays open until the report.
    /// With `grace`, the command is ended after its first byte of output.
    async fn run_here(body: &str, grace: Option<Duration>) -> (Option<i32>, String, String) {
        let argv = shell(body.to_owned());
        let env = [("PATH".to_owned(), "/usr/bin:/bin".to_owned()), ("A".into(), "it's".into())];
        let command =
            Command { pod: "", argv: &argv, env: &env, terminal: None, grace: Duration::ZERO };
        let mut report = ExitReport::new(Uuid::from_bytes([7; 16]));
        let sh = |script: String| {
            let mut sh = tokio::process::Command::new("sh");
            sh.args(["-c", &script]).process_group(0);
            sh.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
        };
        let mut child = sh(script(&command, &report));
        let (mut stdout, stdin) = (child.stdout.take(), child.stdin.take());
        let ids = first_line(stdout.as_mut()).await.unwrap();
        let mut killer = None;
        if let Some(grace) = grace {
            stdout.as_mut().unwrap().read_u8().await.unwrap();
            killer = Some(sh(end_script(ids, grace)));
        }
        let mut out = Vec::new();
        while report.code().is_none()
            && let Some(bytes) = piece(stdout.as_mut()).await
        {
            out.extend(report.filter(bytes));
        }
        drop(stdin);
        let done = child.wait_with_output().await.unwrap();
        if let Some(mut killer) = killer {
            killer.wait().await.unwrap();
        }
        assert!(done.status.code() == report.code() || done.status.signal() == Some(9));
        (report.code(), String::from_utf8(out).unwrap(), String::from_utf8(done.stderr).unwrap())
    }

    #[tokio::test]
    async fn a_command_reports_its_status_and_keeps_its_output() {
        let ran = run_here("printf \"$A\"; echo oops >&2; exit 7", None).await;
        assert_eq!(ran, (Some(7), "it's".to_owned(), "oops\n".to_owned()));
        assert_eq!(run_here("kill -9 $$", None).await, (Some(137), String::new(), String::new()));
    }

    #[tokio::test]
    async fn a_command_has_its_grace_period_and_is_then_killed() {
        for (trap, seconds, code) in
            [("sleep 0.3; exit 7", 60, Some(7)), ("", 1, None), ("exit 7", 0, None)]
        {
            let body = format!("trap '{trap}' TERM; echo; while :; do sleep 0.1; done");
            assert_eq!(run_here(&body, Some(Duration::from_secs(seconds))).await.0, code, "{trap}");
        }
    }

    #[tokio::test]
    async fn the_output_ends_although_the_end_of_the_input_never_arrives() {
        let argv = shell("echo out; echo err >&2; exit 7".to_owned());
        let command =
            Command { pod: "", argv: &argv, env: &[], terminal: None, grace: Duration::ZERO };
        let mut report = ExitReport::new(Uuid::from_bytes([7; 16]));
        let mut sh = tokio::process::Command::new("sh");
        sh.args(["-c", &script(&command, &report)]).kill_on_drop(true);
        let mut child =
            sh.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();

        let (mut stdout, stderr) = (child.stdout.take(), child.stderr.take());
        first_line(stdout.as_mut()).await.unwrap();
        let ((sender, mut pieces), exited) = (mpsc::channel(8), Notify::new());
        let output = copy_output(stdout, stderr, &mut report, &exited, &sender);
        timeout(Duration::from_mins(2), output).await.unwrap();

        let mut texts = Vec::new();
        while let Ok(ExecOutput::Stdout(bytes) | ExecOutput::Stderr(bytes)) = pieces.try_recv() {
            texts.push(String::from_utf8(bytes).unwrap());
        }
        texts.sort();
        assert_eq!((report.code(), texts.concat().as_str()), (Some(7), "err\nout\n"));
    }

    #[tokio::test]
    async fn success_without_a_report_is_an_error() {
        let status = Status { status: Some("Success".to_owned()), ..Status::default() };
        let error = failure(status, &mpsc::channel(1).0).await.unwrap_err();
        assert!(error.to_string().contains("its result is unknown"), "{error}");
    }
}
