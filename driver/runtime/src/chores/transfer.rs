//! Runs `levelhead on-node` in a node, and connects its streams to the slot's folder of results.

use std::{
    io::{self, BufRead, Cursor, Read, Write},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use executor_plugin::{BoxFuture, ExecCall, ExecInput, ExecIo, ExecOutput, NodeRef, Provider};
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

use crate::context::Context;

/// The longest silence. A transfer that resumes first hashes what it has.
const SILENCE_MAX: Duration = Duration::from_mins(15);
/// The most bytes of one message to the node, and of its errors.
const PIECE: usize = 64 * 1024;

/// Carries out a transfer. The simulator has its own.
pub type Transport =
    Arc<dyn Fn(Transfer) -> BoxFuture<'static, Result<JobChange, String>> + Send + Sync>;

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
    /// `None` if `chore` is no transfer.
    pub(super) fn of(
        cx: &Context,
        record: &NodeRecord,
        chore: Chore,
        base_dir: &Path,
    ) -> Option<Self> {
        let outputs =
            record.outputs().filter(|_| matches!(chore, Chore::Prepare | Chore::Fetch(_)))?;
        let run = cx.controller.shape().uuid;
        let in_home = Path::new(&outputs.to).strip_prefix("~").ok().zip(std::env::home_dir());
        let mut node = NodeRef::of(record, run)?;
        // The transfer must not fail for an address or a secret that only the workload needs.
        let boot = &mut Arc::make_mut(&mut node.request.spec).boot;
        boot.secret_env.clear();
        boot.env = [("LEVELHEAD_OUTPUTS".to_owned(), "{data}".to_owned())].into();
        Some(Self {
            node,
            chore,
            to: in_home.map_or_else(|| base_dir.join(&outputs.to), |(rest, home)| home.join(rest)),
            outputs: outputs.clone(),
            job: format!("{run} {} {} {}", record.born, record.revision, record.round),
            provider: cx.dispatcher.access().provider(&record.spec.provider).ok()?,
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
        if let Some(file) = received.left_out.first().filter(|_| before.is_some()) {
            return Err(io::Error::other(format!(
                "{} changed during the transfer",
                file.display()
            )));
        }
        Ok(JobChange::Fetched { files: received.files, bytes: received.bytes, before })
    }
}

pub(super) async fn run(transfer: Transfer) -> Result<JobChange, String> {
    let verb: &[&str] = match transfer.chore {
        Chore::Fetch(None) => &["on-node", "send", "--running", "--"],
        Chore::Fetch(Some(_)) => &["on-node", "send", "--"],
        Chore::Prepare | Chore::StartMachine | Chore::StopMachine => &["on-node", "receive", "--"],
    };
    let argv = verb.iter().map(|word| (*word).to_owned()).chain([transfer.outputs.from.clone()]);
    let call = ExecCall { is_own: true, ..ExecCall::new(transfer.node.clone(), argv.collect()) };
    let ((io, input, output), provider) = (ExecIo::channels(), Arc::clone(&transfer.provider));
    let progress = Arc::new(Notify::new());
    let moved = Arc::clone(&progress);
    let here = spawn_blocking(move || {
        let mut from = FromNode {
            output,
            piece: Cursor::default(),
            errors: Vec::new(),
            moved: Arc::clone(&moved),
        };
        let result = transfer.exchange(&mut from, &mut ToNode(input, moved));
        let has_node_ended = result.as_ref().is_err_and(is_broken);
        if result.is_ok() || has_node_ended {
            drop(io::copy(&mut from.by_ref().take(PIECE as u64), &mut io::sink()));
        }
        (result, from.errors)
    });
    let silence = async { while timeout(SILENCE_MAX, progress.notified()).await.is_ok() {} };
    let status = tokio::select! {
        biased;
        status = provider.exec(&call, io) => status,
        () = silence => return Err("the node has stopped responding".to_owned()),
    };
    let (result, errors) = here.await.map_err(|error| error.to_string())?;
    match (result, status) {
        (Ok(change), Ok(ExitStatus::Code(0))) => Ok(change),
        (Err(error), _) if !is_broken(&error) => Err(error.to_string()),
        (_, Err(error)) => Err(error.to_string()),
        (_, Ok(_)) if errors.is_empty() => Err("the transfer broke off".to_owned()),
        (_, Ok(_)) => Err(format!("on the node: {}", String::from_utf8_lossy(&errors).trim())),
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

struct ToNode(mpsc::Sender<ExecInput>, Arc<Notify>);

impl Write for ToNode {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let piece = &bytes[..bytes.len().min(PIECE)];
        self.1.notify_one();
        let sent = self.0.blocking_send(ExecInput::Stdin(piece.to_vec()));
        sent.map(|()| piece.len()).map_err(|_closed| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
