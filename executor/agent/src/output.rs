//! Forwards a workload's output unchanged, and keeps its tail for the driver.

use std::{
    io,
    os::fd::OwnedFd,
    sync::{Arc, Mutex, PoisonError},
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::unix::pipe::Receiver,
};

use super::protocol::TAIL_BYTES;

/// The last bytes of one output stream.
#[derive(Clone, Debug, Default)]
pub(super) struct Tail(Arc<Mutex<Buffer>>);

#[derive(Debug, Default)]
struct Buffer {
    bytes: Vec<u8>,
    /// True if the bytes changed since they were last reported.
    changed: bool,
}

impl Tail {
    fn push(&self, chunk: &[u8]) {
        let mut buffer = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        buffer.bytes.extend_from_slice(chunk);
        let over = buffer.bytes.len().saturating_sub(TAIL_BYTES);
        buffer.bytes.drain(..over);
        buffer.changed = true;
    }

    /// The whole tail, as text.
    pub(super) fn text(&self) -> String {
        let buffer = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        String::from_utf8_lossy(&buffer.bytes).into_owned()
    }

    /// The tail, if it changed since the last call.
    pub(super) fn take_changed(&self) -> Option<String> {
        let changed = {
            let mut buffer = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            std::mem::take(&mut buffer.changed)
        };
        changed.then(|| self.text())
    }
}

/// Copies `pipe` to `to` until its last writer closes it.
///
/// After a write to `to` fails, output is discarded, so that the workload never blocks on it.
pub(super) async fn forward_output(
    pipe: OwnedFd,
    mut to: impl AsyncWrite + Unpin,
    tail: Tail,
) -> io::Result<()> {
    let mut pipe = Receiver::from_owned_fd(pipe)?;
    let mut chunk = vec![0; 16 * 1_024];
    let mut is_open = true;
    loop {
        let n = pipe.read(&mut chunk).await?;
        let read = chunk.get(..n).unwrap_or_default();
        if read.is_empty() {
            return Ok(());
        }
        tail.push(read);
        is_open = is_open && to.write_all(read).await.is_ok() && to.flush().await.is_ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_tail_is_kept_and_it_is_reported_once() {
        let tail = Tail::default();
        assert_eq!(tail.take_changed(), None);
        for _ in 0..3 {
            tail.push(&[b'a'; TAIL_BYTES]);
        }
        tail.push(b"end");
        let reported = tail.take_changed().unwrap();
        assert!(reported.len() == TAIL_BYTES && reported.ends_with("aend"));
        assert_eq!((tail.take_changed(), tail.text()), (None, reported));
    }
}
