//! The documents of a run in etcd for a command that changes them, and for a leader that cannot
//! import them yet.

use std::{io, path::Path, sync::Arc};

use checkpoint::{etcd::Leadership, sqlite::documents::DocumentReader};
use executor_util::documents::{Change, Document, DocumentStore, Files};

use super::access;
use crate::{inbox, keys, legacy::shared_files::SharedFiles};

#[derive(Debug)]
pub(crate) struct EditorStore {
    pub(crate) files: Arc<SharedFiles>,
    /// `None` for a command.
    pub(crate) leadership: Option<Leadership>,
}

impl EditorStore {
    /// Writes `changes` as shared files, unless the journal has the documents. Returns the journal
    /// if it has.
    fn write_files(&self, changes: &[Change]) -> io::Result<Option<DocumentReader>> {
        if let Some(journal) = DocumentReader::open(self.dir())? {
            return Ok(Some(journal));
        }
        for (name, content) in changes {
            Files::new(self.dir()).set(name, content.as_deref())?;
            let pushed = self.files.push(self.leadership.as_ref(), name, content.as_deref());
            pushed.map_err(io::Error::other)?;
        }
        if self.leadership.is_some() {
            return Ok(None);
        }
        // The first driver may have imported the files meanwhile.
        self.files.cluster.catch_up().map_err(io::Error::other)?;
        DocumentReader::open(self.dir())
    }

    fn submit(&self, journal: &DocumentReader, changes: Vec<Change>) -> io::Result<()> {
        let writes = access::prepare(self.dir(), journal, changes)?;
        if writes.is_empty() { Ok(()) } else { inbox::submit(&self.files.cluster, journal, writes) }
    }
}

impl DocumentStore for EditorStore {
    fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        access::get(self.dir(), name)
    }

    fn list(&self, folder: &str) -> io::Result<Vec<Document>> {
        access::list(self.dir(), folder)
    }

    fn write(&self, changes: Vec<Change>) -> io::Result<()> {
        self.write_files(&changes)?.map_or(Ok(()), |journal| self.submit(&journal, changes))
    }

    fn write_key(&self, name: &str, content: &[u8]) -> io::Result<()> {
        let Some(journal) = self.write_files(&[(name.to_owned(), Some(content.to_vec()))])? else {
            return Ok(());
        };
        let key = self.files.cluster.settings().encryption_key.as_ref();
        let copy = keys::sealed(key, name, content).map_err(io::Error::other)?;
        self.submit(&journal, vec![(copy.name, copy.content)])?;
        Files::new(self.dir()).write_key(name, content)
    }

    fn is_journal(&self) -> bool {
        access::is_journal(self.dir())
    }

    fn is_shared(&self) -> bool {
        true
    }

    fn dir(&self) -> &Path {
        self.files.dir()
    }
}
