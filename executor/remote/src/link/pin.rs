//! Pins the host key of a rented machine at the first contact.
//!
//! The key is a document. `ssh` reads and writes a file, which is made from it before each login.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use executor_util::{atomic_file::replace_unsynced, documents::Documents};
use executor_volume::error::if_found;
use tokio::sync::{Mutex, MutexGuard};

#[derive(Debug)]
pub(super) struct Pin {
    name: String,
    documents: Documents,
    /// The working directory of `ssh`.
    dir: PathBuf,
    /// Keeps other logins waiting until the key is known.
    pinning: Mutex<()>,
}

/// A login that accepts any key.
pub(super) struct FirstContact<'a> {
    pin: &'a Pin,
    _turn: MutexGuard<'a, ()>,
}

impl Pin {
    pub(super) fn new(name: String, dir: &Path, documents: Documents) -> Self {
        Self { name, documents, dir: dir.to_owned(), pinning: Mutex::default() }
    }

    /// The name of the file for `ssh`.
    pub(super) fn file_name(&self) -> String {
        format!("{}.known", self.name)
    }

    fn file(&self) -> PathBuf {
        self.dir.join(self.file_name())
    }

    /// Writes the file for a login. Returns `None` if a key is pinned.
    pub(super) async fn prepare(&self) -> io::Result<Option<FirstContact<'_>>> {
        let turn = self.pinning.lock().await;
        // A login that was cancelled may still be pinning its key.
        self.documents.flush().await;
        if let Some(key) = self.documents.get(&self.name)? {
            return replace_unsynced(&self.file(), &key).map(|()| None);
        }
        if_found(fs::remove_file(self.file()))?;
        Ok(Some(FirstContact { pin: self, _turn: turn }))
    }

    pub(super) async fn forget(&self) {
        // The name is that of one lease, so a key that stays is never used.
        drop(self.documents.remove_async(&self.name).await);
        drop(fs::remove_file(self.file()));
    }

    /// Tells an operator how to accept a new key.
    pub(super) fn how_to_forget(&self) -> String {
        self.documents.how_to_remove(&self.name)
    }
}

impl FirstContact<'_> {
    /// Pins the key that `ssh` has accepted. Call it before the connection is used.
    pub(super) async fn record(self) -> io::Result<()> {
        let Some(key) = if_found(fs::read(self.pin.file()))? else { return Ok(()) };
        self.pin.documents.put_async(&self.pin.name, &key).await
    }
}
