//! The documents for the driver that owns the journal.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use checkpoint::{
    etcd::Cluster,
    model::document::{DocumentWrite, ORIGIN},
    sqlite::documents::OwnerDocuments,
};
use executor_util::documents::{Change, Document, DocumentStore, Files};

use super::{access, command::CommandStore};
use crate::{
    keys,
    legacy::{import, tokens},
};

#[derive(Clone, Debug)]
pub(crate) struct OwnerStore {
    dir: PathBuf,
    journal: OwnerDocuments,
    /// Set if the journal is in etcd.
    cluster: Option<Cluster>,
    command: Arc<CommandStore>,
}

impl OwnerStore {
    pub(crate) fn new(dir: &Path, journal: OwnerDocuments, cluster: Option<Cluster>) -> Self {
        Self { dir: dir.to_owned(), journal, cluster, command: Arc::new(CommandStore::new(dir)) }
    }

    /// Imports the files of earlier releases that `is_current` accepts. Returns true if the journal
    /// had no documents before.
    pub(crate) fn import(&self, is_current: impl Fn(&str) -> bool) -> io::Result<bool> {
        let writes = self.journal.read(|it| import::changes(&self.dir, Some(it), is_current))?;
        let is_first = writes.iter().any(|write| write.name == ORIGIN);
        self.commit(writes).map(|()| is_first)
    }

    pub(crate) fn commit(&self, writes: Vec<DocumentWrite>) -> io::Result<()> {
        if writes.is_empty() { Ok(()) } else { self.journal.write(writes) }
    }

    /// The store for work that outlives the driver, as a command of `exec` may. `None` while the
    /// journal is open.
    fn after_close(&self) -> Option<&CommandStore> {
        self.journal.is_closed().then_some(&*self.command)
    }
}

impl DocumentStore for OwnerStore {
    fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        let found = self.journal.read(|journal| tokens::current(&self.dir, journal, name));
        found.or_else(|error| self.after_close().ok_or(error)?.get(name))
    }

    fn list(&self, folder: &str) -> io::Result<Vec<Document>> {
        let found = self.journal.read(|journal| access::listed(journal, folder));
        found.or_else(|error| self.after_close().ok_or(error)?.list(folder))
    }

    fn write(&self, changes: Vec<Change>) -> io::Result<()> {
        if let Some(command) = self.after_close() {
            return command.write(changes);
        }
        self.commit(self.journal.read(|journal| access::prepare(&self.dir, journal, changes))?)
    }

    fn write_key(&self, name: &str, content: &[u8]) -> io::Result<()> {
        // The journal comes first, so that nothing depends on a key that a successor lacks.
        match &self.cluster {
            Some(cluster) => {
                let copy = keys::sealed(cluster.settings().encryption_key.as_ref(), name, content);
                self.commit(vec![copy.map_err(io::Error::other)?])?;
            }
            None => self.write(vec![(keys::document(name), Some(Vec::new()))])?,
        }
        Files::new(&self.dir).write_key(name, content)
    }

    fn is_journal(&self) -> bool {
        true
    }

    fn is_shared(&self) -> bool {
        self.cluster.is_some()
    }

    fn dir(&self) -> &Path {
        &self.dir
    }
}
