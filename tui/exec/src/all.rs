//! `exec --all`: runs a command on every node of a group, and prefixes each line with its node.

use std::time::Duration;

use driver_api::{CallError, ExecSession};
use driver_client::DriverClient;
use driver_protocol::{ExecRequest, RefusalKind};
use executor_plugin::ExecOutput;
use executor_util::task::SpawnBoxed as _;
use serde_json::json;
use tokio::{sync::watch, task::JoinSet};
use tui_session::output::{
    escape,
    exit::{Exit, Failure},
    print,
};

use super::one::{BROKEN_PIPE, exit_code, impatience, interruption};

/// A longer line is printed in parts.
const LINE_MAX: usize = 64 * 1_024;
/// The pause before a busy driver is asked again.
const BUSY_PAUSE: Duration = Duration::from_millis(200);

/// Returns the highest exit code. `release` is awaited once every command has been recorded.
pub(super) async fn run(
    link: &DriverClient,
    request: ExecRequest,
    as_json: bool,
    release: impl Future<Output = Result<(), Failure>>,
) -> Result<u8, Failure> {
    let (interrupted, (stop, stopped)) = (interruption()?, watch::channel(()));
    let mut tasks = JoinSet::new();
    let all = async {
        let slots = slots(link, &request.subject).await;
        let width = slots.iter().flatten().map(String::len).max().unwrap_or(0);
        for slot in slots.iter().flatten() {
            let opened = open(link, slot, &request).await;
            let node = Node { slot: slot.clone(), width, as_json };
            tasks.spawn_boxed(node.attend(opened, stopped.clone()));
        }
        release.await?;
        slots?;
        let mut worst = 0;
        while let Some(code) = tasks.join_next().await {
            worst = worst.max(code.unwrap_or(Exit::Internal as u8));
        }
        Ok(worst)
    };
    let code = tokio::select! {
        worst = all => return worst,
        code = interrupted => code,
    };
    drop(stop);
    tokio::select! {
        _ = tasks.join_all() => {}
        () = impatience() => {}
    }
    Ok(code)
}

/// The slots of `subject` that should be running.
async fn slots(link: &DriverClient, subject: &str) -> Result<Vec<String>, Failure> {
    let view = link.run_view(None).await?;
    let nodes = view.nodes.iter().filter(|it| !it.off && !it.completed && !it.deleting);
    let nodes = nodes.filter(|it| it.slot.group.as_str() == subject);
    let slots: Vec<_> = nodes.map(|it| it.slot.to_string()).collect();
    // For anything else, the driver finds the node or explains why there is none.
    Ok(if slots.is_empty() { vec![subject.to_owned()] } else { slots })
}

async fn open(link: &DriverClient, slot: &str, like: &ExecRequest) -> Result<ExecSession, Failure> {
    loop {
        let request = ExecRequest::new(slot.to_owned(), like.command.clone(), like.who.clone());
        match link.exec(request).await {
            Err(CallError::Refused(refusal)) if refusal.kind == RefusalKind::Busy => {
                tokio::time::sleep(BUSY_PAUSE).await;
            }
            opened => return Ok(opened?),
        }
    }
}

/// Prints for one node.
struct Node {
    slot: String,
    width: usize,
    as_json: bool,
}

impl Node {
    async fn attend(self, opened: Result<ExecSession, Failure>, stop: watch::Receiver<()>) -> u8 {
        let ended = async { self.relay(opened?, stop.clone()).await }.await;
        if print::is_stdout_closed() || stop.has_changed().is_err() {
            return BROKEN_PIPE;
        }
        let (code, error) =
            ended.map_or_else(|it| (it.exit as u8, Some(it.message)), |it| (it, None));
        if self.as_json {
            print::line(json!({ "slot": self.slot, "exit": code, "error": error }).to_string());
        } else if let Some(error) = error {
            print::note(format!("error: {error}"));
        } else if code != 0 {
            print::note(format!("error: the command exited with {code} in {}", self.slot));
        }
        code
    }

    async fn relay(
        &self,
        session: ExecSession,
        mut stop: watch::Receiver<()>,
    ) -> Result<u8, Failure> {
        let ExecSession { input, mut output, status, stop: command, .. } = session;
        drop(input);
        let print = async move {
            let (mut stdout, mut stderr, mut is_ending) = (Vec::new(), Vec::new(), false);
            while !print::is_stdout_closed() {
                let piece = tokio::select! {
                    piece = output.recv() => piece,
                    _stopped = stop.changed(), if !is_ending => {
                        is_ending = command.request();
                        if is_ending { continue }
                        None
                    }
                };
                match piece {
                    Some(ExecOutput::Stdout(bytes)) => self.push("stdout", &mut stdout, &bytes),
                    Some(ExecOutput::Stderr(bytes)) => self.push("stderr", &mut stderr, &bytes),
                    None => break,
                }
            }
            for (stream, rest) in [("stdout", stdout), ("stderr", stderr)] {
                if !rest.is_empty() {
                    self.print(stream, &rest);
                }
            }
        };
        exit_code(&tokio::join!(status, print).0?)
    }

    /// Prints the lines that `bytes` completes, and keeps the rest in `line`.
    fn push(&self, stream: &str, line: &mut Vec<u8>, bytes: &[u8]) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            line.extend_from_slice(part);
            if part.ends_with(b"\n") || line.len() >= LINE_MAX {
                self.print(stream, &std::mem::take(line));
            }
        }
    }

    fn print(&self, stream: &str, line: &[u8]) {
        let text = String::from_utf8_lossy(line);
        let (text, Self { slot, width, .. }) = (text.trim_end_matches(['\r', '\n']), self);
        if self.as_json {
            print::line(json!({ "slot": slot, "stream": stream, "text": text }).to_string());
        } else if stream == "stderr" {
            print::note(format!("{slot:width$} | {text}"));
        } else {
            print::raw(format!("{slot:width$} | {}\n", escape::styled(text)).as_bytes());
        }
    }
}
