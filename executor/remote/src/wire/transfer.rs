//! Sends the content of a file as the items of a call. An empty item ends it.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::{
    frame::Refusal,
    peer::{CHUNK, Incoming, Receiver, Sender},
};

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
