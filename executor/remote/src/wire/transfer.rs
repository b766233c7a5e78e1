//! Sends a file or a message of any size as the items of a call. An empty item ends it.

use std::io::{self, BufWriter};

use executor_util::task::spawn_blocking;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    sync::mpsc,
};

use super::{
    frame::{Refusal, malformed},
    peer::{CHUNK, Incoming, Receiver, Sender},
};

/// The number of chunks between the connection and a thread.
pub(super) const QUEUED: usize = 4;
/// Well above the size of the largest shape.
const MESSAGE_MAX: usize = 256 << 20;

#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    /// The connection or the other side has failed.
    #[error(transparent)]
    Peer(#[from] io::Error),
    /// This side could not read or store the content.
    #[error(transparent)]
    Local(io::Error),
}

/// The value of the last item, if the sender could not read the rest.
const BROKEN: &str = "Broken";

pub async fn send(mut from: impl AsyncRead + Unpin, to: &Sender) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK];
    loop {
        let length = from.read(&mut chunk).await?;
        to.item((), chunk.get(..length).unwrap_or_default()).await?;
        if length == 0 {
            return Ok(());
        }
    }
}

pub async fn receive(from: &mut Receiver, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    while let Some(chunk) = next_chunk(from).await? {
        to.write_all(&chunk).await?;
    }
    to.flush().await
}

/// Sends a message that may be larger than a frame.
pub async fn send_json(to: &Sender, message: &impl Serialize) -> io::Result<()> {
    send(serde_json::to_vec(message)?.as_slice(), to).await
}

pub async fn receive_json<T: DeserializeOwned>(from: &mut Receiver) -> io::Result<T> {
    let mut json = Vec::new();
    while let Some(chunk) = next_chunk(from).await? {
        if json.len() + chunk.len() > MESSAGE_MAX {
            return Err(malformed());
        }
        json.extend(chunk);
    }
    serde_json::from_slice(&json).map_err(|_may_quote_a_secret| malformed())
}

/// Sends what `write` writes on a thread that may block. If that fails, so does the receiver.
pub async fn send_from(
    to: &Sender,
    write: impl FnOnce(&mut dyn io::Write) -> io::Result<()> + Send + 'static,
) -> Result<(), TransferError> {
    let (chunks, mut written) = mpsc::channel::<Vec<u8>>(QUEUED);
    let writing = spawn_blocking(move || write(&mut BufWriter::with_capacity(CHUNK, Pipe(chunks))));
    while let Some(chunk) = written.recv().await {
        to.item((), &chunk).await?;
    }
    let result = writing.await.unwrap_or_else(|panic| Err(panic.into()));
    let last = if result.is_ok() { None } else { Some(BROKEN) };
    to.item(last, &[]).await?;
    result.map_err(TransferError::Local)
}

/// Passes the content to `to`. If its reader stops early, the rest is dropped.
pub(super) async fn receive_chunks(
    from: &mut Receiver,
    to: mpsc::Sender<Vec<u8>>,
) -> io::Result<()> {
    while let Some(chunk) = next_chunk(from).await? {
        drop(to.send(chunk).await);
    }
    Ok(())
}

/// The end of a [`pipe`] that the connection writes to.
pub struct Feed(mpsc::Sender<Vec<u8>>);

impl Feed {
    pub async fn receive(self, from: &mut Receiver) -> io::Result<()> {
        receive_chunks(from, self.0.clone()).await?;
        // The reader may have stopped already.
        drop(self.0.send(Vec::new()).await);
        Ok(())
    }
}

/// Connects a transfer to a reader that blocks. It gets an error unless the transfer completes.
pub fn pipe() -> (Feed, impl io::Read + Send + 'static) {
    let (to_reader, chunks) = mpsc::channel(QUEUED);
    (Feed(to_reader), Drain { chunks, current: io::Cursor::default(), is_complete: false })
}

/// Makes the receiver of a transfer fail.
pub async fn break_off(to: &Sender) -> io::Result<()> {
    to.item(BROKEN, &[]).await
}

/// Lets `read` read the content on a thread that may block. If the transfer breaks off, `read` gets
/// an error, and never an early end of the file.
pub async fn receive_into(
    from: &mut Receiver,
    read: impl FnOnce(&mut dyn io::Read) -> io::Result<()> + Send + 'static,
) -> Result<(), TransferError> {
    let (feed, mut reader) = pipe();
    let reading = spawn_blocking(move || read(&mut reader));
    let received = feed.receive(from).await;
    let stored = reading.await.unwrap_or_else(|panic| Err(panic.into()));
    received?;
    stored.map_err(TransferError::Local)
}

/// Lets `talk` read and write on a thread that may block. The other side does the same.
pub async fn converse(
    to: &Sender,
    from: &mut Receiver,
    talk: impl FnOnce(&mut dyn io::BufRead, &mut dyn io::Write) -> io::Result<()> + Send + 'static,
) -> Result<(), TransferError> {
    let (to_reader, chunks) = mpsc::channel(QUEUED);
    let drain = Drain { chunks, current: io::Cursor::default(), is_complete: false };
    let sending =
        send_from(to, move |out| talk(&mut io::BufReader::with_capacity(CHUNK, drain), out));
    let (sent, received) = tokio::join!(sending, receive_chunks(from, to_reader));
    if received.is_err() && from.early_end.is_none() && sent.is_err() {
        // The result of the call says why the other side has given up.
        drop(tokio::time::timeout(std::time::Duration::from_secs(2), next_chunk(from)).await);
    }
    sent?;
    Ok(received?)
}

/// Returns `None` once the content is complete.
pub async fn next_chunk(from: &mut Receiver) -> io::Result<Option<Vec<u8>>> {
    match from.next().await? {
        Incoming::Item(value, _) if value == BROKEN => {
            Err(io::Error::other("the other side could not read it"))
        }
        Incoming::Item(_, chunk) if chunk.is_empty() => Ok(None),
        Incoming::Item(_, chunk) => Ok(Some(chunk)),
        Incoming::End(end) => match from.early_end.insert(end) {
            Err(Refusal::Failed(why)) => Err(io::Error::other(why.clone())),
            Ok(_) | Err(Refusal::NeedsFiles) => Err(malformed()),
        },
    }
}

struct Pipe(mpsc::Sender<Vec<u8>>);

impl io::Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let chunk = &bytes[..bytes.len().min(CHUNK)];
        if !chunk.is_empty() && self.0.blocking_send(chunk.to_vec()).is_err() {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Drain {
    /// An empty chunk says that the content is complete.
    chunks: mpsc::Receiver<Vec<u8>>,
    current: io::Cursor<Vec<u8>>,
    is_complete: bool,
}

impl io::Read for Drain {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let is_used_up = self.current.position() == self.current.get_ref().len() as u64;
        if is_used_up && !self.is_complete {
            let chunk = self.chunks.blocking_recv().ok_or(io::ErrorKind::UnexpectedEof)?;
            self.is_complete = chunk.is_empty();
            self.current = io::Cursor::new(chunk);
        }
        io::Read::read(&mut self.current, buffer)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::time::Duration;

    use serde_json::Value;

    use super::*;
    use crate::wire::peer::{Ends, Peer};

    /// The caller's and the server's ends of one call.
    pub(in crate::wire) async fn open_call() -> (Ends, Ends) {
        let (near, far) = tokio::io::duplex(CHUNK);
        let (client, ours) = Peer::new();
        let (server, theirs) = Peer::new();
        let (arrived, mut calls) = mpsc::unbounded_channel();
        let call = client.call(&()).unwrap();
        tokio::spawn(
            async move { client.run(tokio::io::split(near), ours, None, |_, _| ()).await },
        );
        let on_call = move |_, ends| drop(arrived.send(ends));
        tokio::spawn(async move { server.run(tokio::io::split(far), theirs, None, on_call).await });
        (call, calls.recv().await.unwrap())
    }

    /// Makes one call that `serve` answers, and receives its content.
    async fn download(serve: impl AsyncFnOnce(&Sender)) -> io::Result<Vec<u8>> {
        let (mut call, ends) = open_call().await;
        let mut content = Vec::new();
        let patience = Duration::from_mins(1);
        let receiving = tokio::time::timeout(patience, receive(&mut call.receiver, &mut content));
        tokio::join!(receiving, serve(&ends.sender)).0.unwrap().map(|()| content)
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_larger_than_the_window_arrives_whole() {
        let file: Vec<u8> = (0..=250).cycle().take(20 * CHUNK + 1).collect();
        let received = download(async |to| send(&file[..], to).await.unwrap()).await;
        assert!(received.is_ok_and(|content| content == file));
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_that_ends_before_its_file_is_an_error() {
        for (end, expected) in [
            (Ok(Value::Null), "received a malformed message"),
            (Err(Refusal::Failed("disk error".to_owned())), "disk error"),
        ] {
            let received = download(async |to| {
                to.item((), b"part").await.unwrap();
                to.end(end).await.unwrap();
            });
            assert_eq!(received.await.unwrap_err().to_string(), expected);
        }
    }
}
