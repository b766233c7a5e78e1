//! Holds a body between a fast side and a slow one, in memory and then in a file without a name.
//!
//! No request fails for lack of room. The writer then waits for the reader, as it would without `buffer`.

use std::{
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use executor_proxy::parts::log;
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use super::{bodies::Next, clients::Clients};

/// The bytes of one body in memory.
const MEMORY_MAX: u32 = 128 * 1024;
/// The bytes of one body on disk.
const FILE_MAX: u64 = 256 << 20;
/// The free space that is left to the nodes and their logs.
const FREE_MIN: u64 = 256 << 20;
/// A piece counts as at least this many bytes, since its place in the queue takes memory too.
const CHARGE_MIN: u32 = 1024;

enum Piece {
    Memory(Frame<Bytes>, Option<OwnedSemaphorePermit>),
    Disk { file: Arc<SpoolFile>, offset: u64, length: usize },
    End,
}

struct SpoolFile {
    file: File,
    /// Its part of `all`.
    charged: AtomicU64,
    all: Arc<AtomicU64>,
}

pub(super) struct Writer {
    pieces: mpsc::UnboundedSender<Piece>,
    memory: Arc<Semaphore>,
    file: Option<Arc<SpoolFile>>,
    file_length: u64,
    /// The bytes that all spools have on disk, and the limit on them.
    all: Arc<AtomicU64>,
    all_max: u64,
    /// True once the disk has had no room for a piece.
    is_disk_full: bool,
    length: u64,
}

pub(super) struct Reader(mpsc::UnboundedReceiver<Piece>);

pub(super) fn new(clients: &Clients) -> (Writer, Reader) {
    let (pieces, receiver) = mpsc::unbounded_channel();
    let writer = Writer {
        pieces,
        memory: Arc::new(Semaphore::new(MEMORY_MAX as usize)),
        file: None,
        file_length: 0,
        all: Arc::clone(&clients.spooled),
        all_max: clients.limits.disk,
        is_disk_full: false,
        length: 0,
    };
    (writer, Reader(receiver))
}

fn charge(data: &Bytes) -> u32 {
    u32::try_from(data.len()).unwrap_or(u32::MAX).max(CHARGE_MIN)
}

impl Drop for SpoolFile {
    fn drop(&mut self) {
        self.all.fetch_sub(*self.charged.get_mut(), Relaxed);
    }
}

impl Writer {
    /// The bytes that were read from the body so far.
    pub(super) const fn length(&self) -> u64 {
        self.length
    }

    /// Stores `body` up to its end, or returns the first bytes for which there is no room.
    pub(super) async fn fill<B>(&mut self, body: &mut B) -> io::Result<Option<Bytes>>
    where
        B: Body<Data = Bytes, Error = io::Error> + Unpin,
    {
        loop {
            let frame = tokio::select! {
                biased;
                () = self.pieces.closed() => return Err(io::ErrorKind::BrokenPipe.into()),
                frame = body.frame() => frame.transpose()?,
            };
            match frame.map(Frame::into_data) {
                Some(Ok(data)) => {
                    self.length += data.len() as u64;
                    let Some(piece) = self.store(&data) else { return Ok(Some(data)) };
                    self.send(piece);
                }
                Some(Err(trailers)) => self.send(Piece::Memory(trailers, None)),
                None => {
                    self.send(Piece::End);
                    return Ok(None);
                }
            }
        }
    }

    /// Stores `unstored` and the rest of `body`, and waits whenever there is no room. If the body
    /// breaks, the reader gets an error.
    pub(super) async fn finish<B>(mut self, mut body: B, mut unstored: Option<Bytes>)
    where
        B: Body<Data = Bytes, Error = io::Error> + Unpin,
    {
        loop {
            if let Some(data) = unstored {
                let room =
                    Arc::clone(&self.memory).acquire_many_owned(charge(&data).min(MEMORY_MAX));
                self.send(Piece::Memory(Frame::data(data), room.await.ok()));
            }
            unstored = self.fill(&mut body).await.unwrap_or_default();
            if unstored.is_none() {
                return;
            }
        }
    }

    /// The next read of the body notices a reader that has left.
    fn send(&self, piece: Piece) {
        drop(self.pieces.send(piece));
    }

    fn store(&mut self, data: &Bytes) -> Option<Piece> {
        if let Ok(room) = Arc::clone(&self.memory).try_acquire_many_owned(charge(data)) {
            // The bytes would keep the whole buffer of their connection.
            return Some(Piece::Memory(Frame::data(Bytes::copy_from_slice(data)), Some(room)));
        }
        if self.is_disk_full {
            return None;
        }
        let piece = self.write(data).unwrap_or_else(|error| {
            log(format_args!("cannot buffer a body, and streaming it instead: {error}"));
            None
        });
        self.is_disk_full = piece.is_none();
        piece
    }

    /// `None` if a limit is reached. The write only fills the page cache, so it needs no other thread.
    fn write(&mut self, data: &Bytes) -> io::Result<Option<Piece>> {
        let charge = u64::from(charge(data));
        let offset = self.file_length;
        if offset + charge > FILE_MAX || self.all.load(Relaxed) + charge > self.all_max {
            return Ok(None);
        }
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(Arc::new(SpoolFile {
                file: tempfile::tempfile_in(".")?,
                charged: AtomicU64::new(0),
                all: Arc::clone(&self.all),
            })),
        };
        let space = rustix::fs::fstatvfs(&file.file)?;
        if space.f_bavail.saturating_mul(space.f_frsize) < FREE_MIN {
            return Err(io::ErrorKind::StorageFull.into());
        }
        file.charged.fetch_add(charge, Relaxed);
        file.all.fetch_add(charge, Relaxed);
        file.file.write_all_at(data, offset)?;
        self.file_length += data.len() as u64;
        Ok(Some(Piece::Disk { file: Arc::clone(file), offset, length: data.len() }))
    }
}

impl Reader {
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Next {
        Poll::Ready(match ready!(self.0.poll_recv(cx)) {
            Some(Piece::Memory(frame, _room)) => Some(Ok(frame)),
            Some(Piece::Disk { file, offset, length }) => {
                let mut data = vec![0; length];
                file.file.read_exact_at(&mut data, offset)?;
                Some(Ok(Frame::data(data.into())))
            }
            Some(Piece::End) => None,
            None => Some(Err(io::ErrorKind::UnexpectedEof.into())),
        })
    }
}
