//! Runs a command in a node, and gives its streams to a blocking function.

use std::{
    io::{self, BufRead, Cursor, Read, Write},
    sync::{Arc, Mutex},
    time::Duration,
};

use executor_plugin::{ExecCall, ExecInput, ExecIo, ExecOutput, Provider};
use executor_util::{mutex::locked, task::spawn_blocking};
use reconciler_core::{effect::ExitStatus, job::Upload};
use tokio::{
    sync::{Notify, mpsc},
    time::timeout,
};

use super::transfer::TransferError;

/// The longest silence. A transfer that resumes first hashes what it has.
const SILENCE_MAX: Duration = Duration::from_mins(15);
/// The most bytes of one message to the node, and of its errors.
const PIECE: usize = 256 * 1024;

/// `upload` counts the bytes that go to the node.
pub(super) async fn exchange<T: Send + 'static>(
    provider: &dyn Provider,
    call: ExecCall,
    upload: Arc<Mutex<Upload>>,
    this_end: impl FnOnce(&mut dyn BufRead, &mut dyn Write) -> io::Result<T> + Send + 'static,
) -> Result<T, TransferError> {
    let (io, input, output) = ExecIo::channels();

    let progress = Arc::new(Notify::new());
    let moved = Arc::clone(&progress);
    let here = spawn_blocking(move || {
        let mut from = FromNode {
            output,
            piece: Cursor::default(),
            errors: Vec::new(),
            moved: Arc::clone(&moved),
        };
        let result = this_end(&mut from, &mut ToNode { input, upload, moved });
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
    upload: Arc<Mutex<Upload>>,
    moved: Arc<Notify>,
}

impl Write for ToNode {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let piece = &bytes[..bytes.len().min(PIECE)];
        self.moved.notify_one();
        locked(&self.upload).sent += piece.len() as u64;
        let sent = self.input.blocking_send(ExecInput::Stdin(piece.to_vec()));
        sent.map(|()| piece.len()).map_err(|_closed| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
