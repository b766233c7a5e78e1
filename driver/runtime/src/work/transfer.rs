//! Runs `levelhead on-node` in a node, and connects its streams to the slot's folder of results.

use std::{
    io::{self, BufRead, Cursor, Read, Write},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use driver_work::Task;
use executor_plugin::{
    AccessError, ExecCall, ExecInput, ExecIo, ExecOutput, NodeRef, Provider,
    permit::{Permit, Revoked},
};
use executor_secret::Secrets;
use executor_source::outputs::{self, FetchOptions, Home, Moment, Received, Run};
use executor_util::{disk, task::spawn_blocking};
use reconciler_core::{
    desired::NodeSpec,
    effect::ExitStatus,
    id::Uuid,
    job::{Chore, FetchWarning, JobChange, Outputs},
    observed::NodeRecord,
    redact::Redacted,
    time::Millis,
};
use tokio::{
    sync::{Notify, mpsc},
    time::timeout,
};

use super::{
    chores::Target,
    results::{self, LogFiles},
};
use crate::context::Context;

/// The longest silence. A transfer that resumes first hashes what it has.
const SILENCE_MAX: Duration = Duration::from_mins(15);
/// The most bytes of one message to the node, and of its errors.
const PIECE: usize = 64 * 1024;
/// A checkpoint counts as written once it was left alone for a tenth of `every`, within these limits.
const SETTLE_MIN_MS: u64 = 500;
const SETTLE_MAX_MS: u64 = 10_000;
/// A disk that has no room for this many copies of the outputs is about to fill.
const STATES_IN_RESERVE: u64 = 4;
const LOG_TIME_MAX: Duration = Duration::from_mins(5);

/// Carries out a transfer. The simulator has its own.
pub type Transport = Arc<dyn Fn(Permit, Transfer) -> Task<JobChange, TransferError> + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    #[error("the node has stopped responding")]
    Silent,
    #[error("the transfer broke off")]
    BrokeOff,
    /// The error output of the node's end.
    #[error("on the node: {0}")]
    OnNode(String),
    #[error(transparent)]
    Local(#[from] io::Error),
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error(transparent)]
    Revoked(#[from] Revoked),
}

pub struct Transfer {
    pub node: NodeRef,
    pub chore: Chore,
    outputs: Outputs,
    to: PathBuf,
    pub run: Run,
    /// With `shared`, every slot of the group with its run.
    ranks: Vec<(String, Run)>,
    moment: Moment,
    attempt: results::Attempt,
    provider: Arc<dyn Provider>,
    secrets: Secrets,
}

fn run_of(record: &NodeRecord, uuid: Uuid) -> Run {
    let run = record.job().and_then(|job| job.run);
    let born = run.map_or(record.born, |run| run.born);
    let first = run.map_or(record.revision, |run| run.first);
    Run {
        // Folders of results have this text since version 0.1.2.
        id: format!("{uuid} {born} {first} {}", record.round),
        code: first.to_string(),
        attempt: record.attempt.uuid.to_string(),
        resumes: record.resumes(),
    }
}

impl Transfer {
    /// `None` if `record` has no outputs.
    pub(super) fn of(
        cx: &Context,
        record: &NodeRecord,
        target: &Target,
        chore: Chore,
    ) -> Option<Self> {
        let outputs = record.outputs()?;
        let shape = cx.controller.shape();
        let options = &cx.work.options;
        let to = outputs::folder(&options.base_dir, &outputs.to);
        let mut ranks = Vec::new();
        if record.shares_outputs() {
            let group = cx.controller.cluster().group(&record.slot.group)?;
            let members = group.records().filter(|member| shape.wanted(&member.slot).is_some());
            ranks.extend(
                members.map(|member| (member.slot.to_string(), run_of(member, shape.uuid))),
            );
        }
        let moment = match chore {
            Chore::Fetch(Some(_)) if record.is_completed() => Moment::Completed,
            Chore::Fetch(Some(_)) => Moment::Interrupted,
            Chore::Fetch(None)
            | Chore::Prepare
            | Chore::Claim
            | Chore::StartMachine
            | Chore::StopMachine => Moment::Running,
        };
        Some(Self {
            node: target.node.clone(),
            chore,
            to,
            outputs: outputs.clone(),
            run: run_of(record, shape.uuid),
            ranks,
            moment,
            attempt: results::Attempt::of(record, shape, &options.secrets, cx.now()),
            provider: Arc::clone(&target.provider),
            secrets: options.secrets.clone(),
        })
    }

    /// The command for the node's end.
    fn call(&self) -> ExecCall {
        let mut argv = vec!["on-node".to_owned()];
        let mut spec = NodeSpec::clone(&self.node.request.spec);
        if let Chore::Fetch(before) = self.chore {
            argv.push("send".to_owned());
            if before.is_none() {
                let every = self.outputs.every.map_or(0, Millis::get);
                argv.push(format!("--settle={}", (every / 10).clamp(SETTLE_MIN_MS, SETTLE_MAX_MS)));
            }
        } else {
            argv.push("receive".to_owned());
            if self.run.resumes {
                spec = spec.with_job_data_dir(String::new());
            }
        }
        argv.extend(["--".to_owned(), self.outputs.from.clone()]);
        // The transfer must not fail for an address or a secret that only the workload needs.
        spec.boot.secret_env.clear();
        spec.boot.env = [("LEVELHEAD_OUTPUTS".to_owned(), "{data}".to_owned())].into();
        let mut node = self.node.clone();
        node.request.spec = Arc::new(spec);
        ExecCall { is_own: true, ..ExecCall::new(node, argv) }
    }

    /// A fetch also returns the place for the node's output.
    fn exchange(
        &self,
        from: &mut FromNode,
        to: &mut ToNode,
    ) -> io::Result<(JobChange, Option<LogFiles>)> {
        let slot = self.node.request.slot.to_string();
        let Chore::Fetch(before) = self.chore else {
            Home::put_back(&self.to, (&slot, &self.run), &self.ranks, from, to)?;
            return Ok((JobChange::Prepared, None));
        };
        let mut home = Home::open(&self.to, &slot, self.run.clone())?;
        let options = FetchOptions { moment: self.moment, mirror: self.outputs.mirror };
        let received = home.fetch(options, from, to)?;
        // Only the last fetch has to be complete.
        if before.is_some()
            && let Some(file) = &received.failed
        {
            return Err(io::Error::other(format!(
                "{} changed during the transfer",
                file.display()
            )));
        }
        let logs = self.attempt.write(&home.notes()?)?;
        let Received { files, bytes, .. } = received;
        Ok((
            JobChange::Fetched { files, bytes, before, warning: self.warning(&received) },
            Some(logs),
        ))
    }

    fn warning(&self, received: &Received) -> Option<FetchWarning> {
        if let Some(file) = &received.obstacle {
            return Some(FetchWarning::NoWholeState(Redacted::new(&file.to_string_lossy())));
        }
        if self.outputs.mirror || received.surplus == 0 {
            return None;
        }
        let free = disk::measure(std::slice::from_ref(&self.to)).first()?.free_bytes;
        (free < received.bytes.saturating_mul(STATES_IN_RESERVE))
            .then_some(FetchWarning::DiskFills { surplus: received.surplus, free })
    }
}

pub(super) async fn run(permit: Permit, transfer: Transfer) -> Result<JobChange, TransferError> {
    permit.check()?;
    let transfer = Arc::new(transfer);
    let (change, logs) = exchange(Arc::clone(&transfer)).await?;
    if let Some(logs) = logs
        && (transfer.moment != Moment::Running || !logs.are_recent())
    {
        // The results are safe, so a machine must not be paid for because of its output.
        let slot = &transfer.node.request.slot;
        let copy = logs.copy(&*transfer.provider, &transfer.node, transfer.secrets.clone());
        match timeout(LOG_TIME_MAX, copy).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(%slot, %error, "cannot copy the output to the results");
            }
            Err(_elapsed) => {
                tracing::warn!(%slot, "copying the output to the results took too long");
            }
        }
    }
    Ok(change)
}

async fn exchange(transfer: Arc<Transfer>) -> Result<(JobChange, Option<LogFiles>), TransferError> {
    let call = transfer.call();
    let (io, input, output) = ExecIo::channels();
    let provider = Arc::clone(&transfer.provider);
    let progress = Arc::new(Notify::new());
    let moved = Arc::clone(&progress);
    let here = spawn_blocking(move || {
        let mut from = FromNode {
            output,
            piece: Cursor::default(),
            errors: Vec::new(),
            moved: Arc::clone(&moved),
        };
        let result = transfer.exchange(&mut from, &mut ToNode { input, moved });
        let has_node_ended = result.as_ref().is_err_and(is_broken);
        if result.is_ok() || has_node_ended {
            // The node's error output may still be on its way.
            drop(io::copy(&mut from.by_ref().take(PIECE as u64), &mut io::sink()));
        }
        (result, from.errors)
    });
    let silence = async { while timeout(SILENCE_MAX, progress.notified()).await.is_ok() {} };
    let status = tokio::select! {
        biased;
        status = provider.exec(&call, io) => status,
        () = silence => return Err(TransferError::Silent),
    };
    let (result, errors) = here.await.map_err(io::Error::from)?;
    match (result, status) {
        (Ok(change), Ok(ExitStatus::Code(0))) => Ok(change),
        (Err(error), _) if !is_broken(&error) => Err(error.into()),
        (_, Err(error)) => Err(error.into()),
        (_, Ok(_)) if errors.is_empty() => Err(TransferError::BrokeOff),
        (_, Ok(_)) => {
            Err(TransferError::OnNode(String::from_utf8_lossy(&errors).trim().to_owned()))
        }
    }
}

fn is_broken(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::BrokenPipe)
}

struct FromNode {
    output: mpsc::Receiver<ExecOutput>,
    piece: Cursor<Vec<u8>>,
    errors: Vec<u8>,
    moved: Arc<Notify>,
}

impl BufRead for FromNode {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.piece.fill_buf()?.is_empty() {
            self.moved.notify_one();
            match self.output.blocking_recv() {
                Some(ExecOutput::Stdout(bytes)) => self.piece = Cursor::new(bytes),
                Some(ExecOutput::Stderr(bytes)) if self.errors.len() < PIECE => {
                    self.errors.extend(bytes);
                }
                Some(ExecOutput::Stderr(_)) => {}
                None => break,
            }
        }
        self.piece.fill_buf()
    }

    fn consume(&mut self, amount: usize) {
        self.piece.consume(amount);
    }
}

impl Read for FromNode {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        self.fill_buf()?;
        self.piece.read(to)
    }
}

struct ToNode {
    input: mpsc::Sender<ExecInput>,
    moved: Arc<Notify>,
}

impl Write for ToNode {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let piece = &bytes[..bytes.len().min(PIECE)];
        self.moved.notify_one();
        let sent = self.input.blocking_send(ExecInput::Stdin(piece.to_vec()));
        sent.map(|()| piece.len()).map_err(|_closed| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
