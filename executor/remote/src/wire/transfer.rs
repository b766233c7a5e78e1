//! Sends the content of a file as the items of a call. An empty item ends it.

use std::io::{self, BufWriter};

use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    sync::mpsc,
    task::spawn_blocking,
};

use super::{
    frame::Refusal,
    peer::{CHUNK, Incoming, Receiver, Sender},
};

/// The number of chunks between the connection and a thread.
pub const QUEUED: usize = 4;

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
    loop {
        match from.next().await? {
            Incoming::Item(_, chunk) if chunk.is_empty() => return to.flush().await,
            Incoming::Item(_, chunk) => to.write_all(&chunk).await?,
            Incoming::End(Err(Refusal::Failed(why))) => return Err(io::Error::other(why)),
            Incoming::End(_) => return Err(super::frame::malformed()),
        }
    }
}

/// Sends what `write` writes on a thread that may block. The outer error is that of the connection.
pub async fn send_from(
    to: &Sender,
    write: impl FnOnce(&mut dyn io::Write) -> io::Result<()> + Send + 'static,
) -> io::Result<io::Result<()>> {
    let (chunks, mut written) = mpsc::channel::<Vec<u8>>(QUEUED);
    let writing = spawn_blocking(move || write(&mut BufWriter::with_capacity(CHUNK, Pipe(chunks))));
    while let Some(chunk) = written.recv().await {
        to.item((), &chunk).await?;
    }
    let result = writing.await?;
    to.item((), &[]).await.map(|()| result)
}

/// Passes the content to `to`. If its reader stops early, the rest is dropped.
pub async fn receive_chunks(from: &mut Receiver, to: mpsc::Sender<Vec<u8>>) -> io::Result<()> {
    loop {
        match from.next().await? {
            Incoming::Item(_, chunk) if chunk.is_empty() => return Ok(()),
            Incoming::Item(_, chunk) => drop(to.send(chunk).await),
            Incoming::End(_) => return Err(super::frame::malformed()),
        }
    }
}

/// Lets `read` read the content on a thread that may block.
pub async fn receive_into(
    from: &mut Receiver,
    read: impl FnOnce(&mut dyn io::Read) -> io::Result<()> + Send + 'static,
) -> io::Result<()> {
    let (chunks, received) = mpsc::channel(QUEUED);
    let reading = spawn_blocking(move || read(&mut Drain(received, io::Cursor::default())));
    receive_chunks(from, chunks).await?;
    reading.await?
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

/// The chunks to come, and the one that is being read.
struct Drain(mpsc::Receiver<Vec<u8>>, io::Cursor<Vec<u8>>);

impl io::Read for Drain {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.1.position() == self.1.get_ref().len() as u64 {
            self.1 = io::Cursor::new(self.0.blocking_recv().unwrap_or_default());
        }
        io::Read::read(&mut self.1, buffer)
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use serde_json::Value;

    use super::*;
    use crate::wire::peer::{Ends, Peer};

    /// Makes one call that `serve` answers, and receives its content.
    async fn download(serve: impl AsyncFnOnce(&Sender)) -> io::Result<Vec<u8>> {
        let ((near, far), patience) = (tokio::io::duplex(CHUNK), Duration::from_mins(1));
        let ((client, ours), (server, theirs)) = (Peer::new(), Peer::new());
        let (arrived, mut calls) = tokio::sync::mpsc::unbounded_channel::<Ends>();
        let (mut call, peer) = (client.call(&()).unwrap(), Arc::clone(&client));
        tokio::spawn(
            async move { peer.run(tokio::io::split(near), ours, patience, |_, _| ()).await },
        );
        let on_call = move |_, ends| drop(arrived.send(ends));
        tokio::spawn(
            async move { server.run(tokio::io::split(far), theirs, patience, on_call).await },
        );
        let (ends, mut content) = (calls.recv().await.unwrap(), Vec::new());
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
