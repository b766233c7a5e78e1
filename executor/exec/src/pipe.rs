//! Reads and writes a child's pipes without waiting for processes that outlive the child.
//!
//! A workload that the program starts may inherit its output and hold it open for days. Everything
//! that the program itself wrote is in the pipe when it exits, so reading stops shortly after that.

use std::{
    future::{Future, poll_fn},
    io,
    pin::pin,
    task::Poll,
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    sync::watch,
};

/// How long after the program's exit its output is still read.
const LINGER: Duration = Duration::from_millis(200);

/// The reason why reading stopped early.
#[derive(Debug)]
pub(crate) enum PipeError {
    /// The response exceeds the size limit.
    Oversized,
    Io(io::Error),
}

/// Reads up to `most` bytes into `into`, until end of file or the program's exit.
pub(super) async fn read_response(
    mut from: impl AsyncRead + Unpin,
    into: &mut Vec<u8>,
    most: usize,
    exited: watch::Receiver<bool>,
) -> Result<(), PipeError> {
    let reading = async {
        loop {
            if from.read_buf(into).await.map_err(PipeError::Io)? == 0 {
                return Ok(());
            }
            if into.len() > most {
                return Err(PipeError::Oversized);
            }
        }
    };
    unless_exited(reading, exited).await.unwrap_or(Ok(()))
}

/// Reads everything and keeps the last `most` bytes. A read error only shortens the result.
pub(super) async fn read_errors(
    mut from: impl AsyncRead + Unpin,
    into: &mut Vec<u8>,
    most: usize,
    exited: watch::Receiver<bool>,
) {
    let reading = async {
        while let Ok(1..) = from.read_buf(into).await {
            if let Some(surplus) = into.len().checked_sub(most) {
                into.drain(..surplus);
            }
        }
    };
    unless_exited(reading, exited).await;
}

/// Writes `bytes` and closes the pipe. The program does not have to read them.
pub(super) async fn feed(
    mut to: impl AsyncWrite + Unpin,
    bytes: &[u8],
    exited: watch::Receiver<bool>,
) {
    let writing = async {
        if let Err(error) = to.write_all(bytes).await {
            tracing::debug!(%error, "the program did not read its whole request");
        }
    };
    unless_exited(writing, exited).await;
}

/// The result of `work`, or `None` if the program exited first.
async fn unless_exited<T>(
    work: impl Future<Output = T>,
    mut exited: watch::Receiver<bool>,
) -> Option<T> {
    let mut work = pin!(work);
    let mut gone = pin!(async move {
        // A closed channel means that the call was abandoned, which counts as an exit.
        let _closed = exited.wait_for(|exited| *exited).await.is_err();
        tokio::time::sleep(LINGER).await;
    });
    poll_fn(|cx| match work.as_mut().poll(cx) {
        Poll::Ready(done) => Poll::Ready(Some(done)),
        Poll::Pending => gone.as_mut().poll(cx).map(|()| None),
    })
    .await
}
