//! Copies one direction of a connection. It has a buffer only while the receiver is behind, so an
//! idle connection costs little memory.

use std::{
    mem::MaybeUninit,
    pin::Pin,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The most bytes that are read at once.
const CHUNK_LEN: usize = 16 * 1024;
/// The chunks that are copied before the other direction gets a turn.
const CHUNKS_PER_POLL: usize = 16;

/// The reason that a pipe has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PipeEnd {
    /// The sender has finished, and all of its bytes were passed on.
    Finished,
    /// The sender reset the connection.
    SenderLost,
    /// The receiver takes no more bytes.
    ReceiverLost,
}

/// One direction of a connection.
#[derive(Debug, Default)]
pub(super) struct Pipe {
    unsent: Vec<u8>,
    pub(super) end: Option<PipeEnd>,
}

impl Pipe {
    /// A pipe that sends `bytes` first.
    pub(super) const fn starting_with(bytes: Vec<u8>) -> Self {
        Self { unsent: bytes, end: None }
    }

    /// True if it is open and has passed on all that it read.
    pub(super) const fn is_idle(&self) -> bool {
        self.unsent.is_empty() && self.end.is_none()
    }

    /// Copies what it can, and shows each chunk to `observe`. It is ready once, when it ends.
    pub(super) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        from: &mut (impl AsyncRead + Unpin),
        to: &mut (impl AsyncWrite + Unpin),
        mut observe: impl FnMut(&[u8]),
    ) -> Poll<PipeEnd> {
        if self.end.is_some() {
            return Poll::Pending;
        }
        let mut space = [MaybeUninit::uninit(); CHUNK_LEN];
        for _ in 0..CHUNKS_PER_POLL {
            let stored = std::mem::take(&mut self.unsent);
            let mut chunk = ReadBuf::uninit(&mut space);
            let mut bytes = stored.as_slice();
            if bytes.is_empty() {
                // An encrypted stream may still hold a part of the last chunk.
                if ready!(Pin::new(&mut *to).poll_flush(cx)).is_err() {
                    return self.ended(PipeEnd::ReceiverLost);
                }
                if ready!(Pin::new(&mut *from).poll_read(cx, &mut chunk)).is_err() {
                    return self.ended(PipeEnd::SenderLost);
                }
                bytes = chunk.filled();
                if bytes.is_empty() {
                    return self.ended(PipeEnd::Finished);
                }
                observe(bytes);
            }
            while !bytes.is_empty() {
                match Pin::new(&mut *to).poll_write(cx, bytes) {
                    Poll::Ready(Ok(sent @ 1..)) => bytes = &bytes[sent..],
                    Poll::Ready(Ok(0) | Err(_)) => return self.ended(PipeEnd::ReceiverLost),
                    Poll::Pending => {
                        self.unsent = bytes.to_vec();
                        return Poll::Pending;
                    }
                }
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    const fn ended(&mut self, end: PipeEnd) -> Poll<PipeEnd> {
        self.end = Some(end);
        Poll::Ready(end)
    }
}
