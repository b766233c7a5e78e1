//! Reads and writes the documents of a journal, with or without owning it. Every call blocks.

use std::{
    io,
    path::Path,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError, Weak,
        mpsc::{self, RecvTimeoutError, SyncSender},
    },
    time::Duration,
};

use checkpoint_journal::{
    model::document::{Document, DocumentWrite, ORIGIN},
    store::{OpenError, StoreError},
};
use rusqlite::{Connection, OpenFlags, TransactionBehavior};

use super::{
    open::BUSY,
    open_read_only::open_reading,
    rows::{document, document::failure},
    write::thread::{DocumentJob, Request, Shared},
};
use crate::{
    local::{paths::StatePaths, permissions::check_files},
    position,
};

/// The longest wait for the writer thread.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection that reads documents.
#[derive(Debug)]
pub struct DocumentReader(Connection);

impl DocumentReader {
    /// Opens the journal in `dir`. `None` if there is none, or if it has no documents yet.
    ///
    /// # Errors
    /// Fails if the journal cannot be read.
    pub fn open(dir: &Path) -> io::Result<Option<Self>> {
        let paths = StatePaths::new(dir);
        if paths.current_journal().is_none() {
            return Ok(None);
        }
        let conn = match open_reading(&paths) {
            Err(OpenError::Missing { .. }) => return Ok(None),
            opened => opened.map_err(io::Error::other)?,
        };
        Ok(has_documents(&conn).map_err(failure)?.then_some(Self(conn)))
    }

    /// The content of one document.
    ///
    /// # Errors
    /// Fails if it cannot be read.
    pub fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(document::find(&self.0, name).map_err(failure)?.map(|it| it.content))
    }

    /// The readable documents whose names begin with `start`, in order.
    ///
    /// # Errors
    /// Fails if the journal cannot be read.
    pub fn list(&self, start: &str) -> io::Result<Vec<Document>> {
        Ok(document::scan(&self.0, start).map_err(failure)?.0)
    }

    /// True if the journal is a copy of one in etcd.
    ///
    /// # Errors
    /// Fails if the journal cannot be read.
    pub fn is_copy(&self) -> io::Result<bool> {
        self.0.table_exists(None, position::TABLE).map_err(failure)
    }
}

pub(crate) fn has_documents(conn: &Connection) -> rusqlite::Result<bool> {
    if !conn.table_exists(None, "ledger")? {
        return Ok(false);
    }
    conn.prepare("SELECT 1 FROM ledger WHERE id = ?1")?.exists([document::key(ORIGIN)])
}

/// Commits `writes` to the journal in `dir`, for a command. A driver may be running.
///
/// # Errors
/// Refuses a copy of a journal in etcd. Fails if the journal cannot be written.
pub fn write(dir: &Path, writes: &[DocumentWrite]) -> io::Result<()> {
    let paths = StatePaths::new(dir);
    check_files(&paths).map_err(io::Error::other)?;
    let path = paths.current_journal().ok_or(io::ErrorKind::NotFound)?;
    let commit = || {
        let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let mut conn = Connection::open_with_flags(path, flags)?;
        conn.busy_timeout(BUSY)?;
        super::open::sync_each_commit(&conn)?;
        let tx = conn.transaction_with_behavior(TransactionBehavior::Immediate)?;
        if tx.table_exists(None, position::TABLE)? {
            return Ok(Err(io::Error::other("the journal is in etcd, and this is only a copy")));
        }
        document::write(&tx, writes)?;
        tx.commit().map(Ok)
    };
    commit().map_err(failure)?
}

/// The documents of a [`Journal`](super::Journal), for any thread of its owner. It stops working
/// when that is dropped.
#[derive(Clone, Debug)]
pub struct OwnerDocuments(Arc<Mutex<Option<Link>>>);

#[derive(Debug)]
struct Link {
    paths: StatePaths,
    /// Opened at first use.
    reader: Option<DocumentReader>,
    jobs: SyncSender<Request>,
    shared: Arc<Shared>,
    /// The last write that timed out, for as long as the writer thread has it.
    overdue: Weak<Vec<DocumentWrite>>,
}

impl OwnerDocuments {
    pub(super) fn new(paths: StatePaths, jobs: SyncSender<Request>, shared: Arc<Shared>) -> Self {
        let link = Link { paths, reader: None, jobs, shared, overdue: Weak::new() };
        Self(Arc::new(Mutex::new(Some(link))))
    }

    /// Lets the writer thread exit, as the last connection to the file.
    pub(super) fn close(&self) {
        drop(self.link().take());
    }

    /// True once the owner has closed the journal. It stays closed.
    pub fn is_closed(&self) -> bool {
        self.link().is_none()
    }

    fn link(&self) -> MutexGuard<'_, Option<Link>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls `read`, which sees every write that has returned.
    ///
    /// # Errors
    /// Fails if the journal is closed or cannot be read.
    pub fn read<T>(&self, read: impl FnOnce(&DocumentReader) -> io::Result<T>) -> io::Result<T> {
        let mut link = self.link();
        let link = link.as_mut().ok_or_else(closed)?;
        let reader = match link.reader.take() {
            Some(reader) => reader,
            None => DocumentReader(open_reading(&link.paths).map_err(io::Error::other)?),
        };
        read(link.reader.insert(reader))
    }

    /// Commits `writes` under the owner's fence, after the commits that were submitted before.
    ///
    /// It does not wait for a failing journal to recover, because its caller's thread has other
    /// work.
    ///
    /// # Errors
    /// Fails if the journal is closed or cannot be written. After a timeout, the writes may still be
    /// committed.
    pub fn write(&self, writes: Vec<DocumentWrite>) -> io::Result<()> {
        let stalled = || io::Error::new(io::ErrorKind::TimedOut, "the journal does not respond");
        let (writes, (result, received)) = (Arc::new(writes), mpsc::channel());
        let sent = Arc::downgrade(&writes);
        {
            let link = self.link();
            let link = link.as_ref().ok_or_else(closed)?;
            link.shared.outage().map_or(Ok(()), |error| Err(io::Error::other(error)))?;
            if link.overdue.strong_count() > 0 {
                return Err(stalled());
            }
            let request = Request::Documents(DocumentJob { writes, result });
            link.jobs.send(request).map_err(|_gone| closed())?;
        }
        match received.recv_timeout(WRITE_TIMEOUT) {
            Ok(result) => result.map_err(io::Error::other),
            Err(RecvTimeoutError::Disconnected) => Err(closed()),
            Err(RecvTimeoutError::Timeout) => {
                if let Some(link) = self.link().as_mut() {
                    link.overdue = sent;
                }
                Err(stalled())
            }
        }
    }
}

fn closed() -> io::Error {
    io::Error::other(StoreError::WriterGone)
}
