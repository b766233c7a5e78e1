//! Runs `levelhead on-node` in a node, and connects its streams to the slot's folder of results.

use std::{
    io::{self, BufRead, Cursor, Read, Write},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use driver_work::Task;
use executor_plugin::{
    AccessError, ExecCall, ExecInput, ExecIo, ExecOutput, NodeRef, Provider,
    permit::{Permit, Revoked},
};
use executor_source::outputs::Home;
use reconciler_core::{
    effect::ExitStatus,
    job::{Chore, JobChange, Outputs},
    observed::NodeRecord,
};
use tokio::{
    sync::{Notify, mpsc},
    task::spawn_blocking,
    time::timeout,
};

use super::chores::Target;

/// The longest silence. A transfer that resumes first hashes what it has.
const SILENCE_MAX: Duration = Duration::from_mins(15);
/// The most bytes of one message to the node, and of its errors.
const PIECE: usize = 64 * 1024;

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
    /// Names this run of the job.
    job: String,
    provider: Arc<dyn Provider>,
}

impl Transfer {
    /// `None` if `record` has no outputs.
    pub(super) fn of(
        record: &NodeRecord,
        target: &Target,
        chore: Chore,
        base_dir: &Path,
    ) -> Option<Self> {
        let outputs = record.outputs()?;
        let mut node = target.node.clone();
        let run = node.request.run;
        let to = match (Path::new(&outputs.to).strip_prefix("~"), std::env::home_dir()) {
            (Ok(rest), Some(home)) => home.join(rest),
            _ => base_dir.join(&outputs.to),
        };
        // The transfer must not fail for an address or a secret that only the workload needs.
        let boot = &mut Arc::make_mut(&mut node.request.spec).boot;
        boot.secret_env.clear();
        boot.env = [("LEVELHEAD_OUTPUTS".to_owned(), "{data}".to_owned())].into();
        Some(Self {
            node,
            chore,
            to,
            outputs: outputs.clone(),
            job: format!("{run} {} {} {}", record.born, record.revision, record.round),
            provider: Arc::clone(&target.provider),
        })
    }

    fn exchange(&self, from: &mut FromNode, to: &mut ToNode) -> io::Result<JobChange> {
        let home = Home::open(&self.to, &self.node.request.slot.to_string(), self.job.clone())?;
        let Chore::Fetch(before) = self.chore else {
            return home
                .put_back(self.outputs.every.is_some(), from, to)
                .map(|()| JobChange::Prepared);
        };
        let received = home.fetch(from, to)?;
        // Only the last fetch has to be complete.
        if before.is_some()
            && let Some(file) = received.left_out.first()
        {
            return Err(io::Error::other(format!(
                "{} changed during the transfer",
                file.display()
            )));
        }
        Ok(JobChange::Fetched { files: received.files, bytes: received.bytes, before })
    }
}

pub(super) async fn run(permit: Permit, transfer: Transfer) -> Result<JobChange, TransferError> {
    permit.check()?;
    let verb: &[&str] = match transfer.chore {
        Chore::Fetch(None) => &["on-node", "send", "--running", "--"],
        Chore::Fetch(Some(_)) => &["on-node", "send", "--"],
        Chore::Prepare | Chore::StartMachine | Chore::StopMachine => &["on-node", "receive", "--"],
    };
    let argv = verb.iter().map(|word| (*word).to_owned()).chain([transfer.outputs.from.clone()]);
    let call = ExecCall { is_own: true, ..ExecCall::new(transfer.node.clone(), argv.collect()) };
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
