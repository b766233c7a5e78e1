//! The documents for a process that does not own the journal.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Mutex,
    time::SystemTime,
};

use checkpoint::{
    local::make_dir,
    sqlite::documents::{self, DocumentReader},
};
use executor_util::{
    documents::{Change, Document, DocumentStore, Files},
    mutex::locked,
};

use super::access;
use crate::{keys, legacy::tokens};

#[derive(Debug)]
pub(crate) struct CommandStore {
    dir: PathBuf,
    /// The changes of providers to a copy of a journal in etcd. A standby and a command that only
    /// reads have no right to store them, so they last for this process.
    unstored: Mutex<BTreeMap<String, Unstored>>,
}

#[derive(Debug)]
struct Unstored {
    /// The change applies only while the journal has this content.
    over: Option<Vec<u8>>,
    content: Option<Vec<u8>>,
}

impl CommandStore {
    pub(crate) fn new(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), unstored: Mutex::default() }
    }

    fn write_to(&self, journal: &DocumentReader, changes: Vec<Change>) -> io::Result<()> {
        if journal.is_copy()? && changes.iter().all(|(name, _)| name.starts_with("providers/")) {
            for (name, content) in changes {
                let over = journal.get(&name)?;
                locked(&self.unstored).insert(name, Unstored { over, content });
            }
            return Ok(());
        }
        tokens::write_or_undo(&self.dir, changes, |changes| {
            let writes = access::prepare(&self.dir, journal, changes)?;
            if writes.is_empty() { Ok(()) } else { documents::write(&self.dir, &writes) }
        })
    }
}

impl DocumentStore for CommandStore {
    fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        let stored = access::get(&self.dir, name)?;
        let unstored = locked(&self.unstored);
        Ok(unstored
            .get(name)
            .filter(|it| it.over == stored)
            .map_or(stored, |it| it.content.clone()))
    }

    fn list(&self, folder: &str) -> io::Result<Vec<Document>> {
        let mut all = access::list(&self.dir, folder)?;
        for (name, change) in locked(&self.unstored).iter().filter(|it| it.0.starts_with(folder)) {
            if all.iter().find(|it| it.name == *name).map(|it| &it.content) == change.over.as_ref()
            {
                all.retain(|it| it.name != *name);
                let (name, modified) = (name.clone(), SystemTime::now());
                all.extend(change.content.clone().map(|content| Document {
                    name,
                    content,
                    modified,
                }));
            }
        }
        Ok(all)
    }

    fn write(&self, changes: Vec<Change>) -> io::Result<()> {
        make_dir(&self.dir).map_err(io::Error::other)?;
        if let Some(journal) = DocumentReader::open(&self.dir)? {
            return self.write_to(&journal, changes);
        }
        Files::new(&self.dir).write(changes.clone())?;
        // The first driver may have imported the files meanwhile.
        DocumentReader::open(&self.dir)?.map_or(Ok(()), |it| self.write_to(&it, changes))
    }

    fn write_key(&self, name: &str, content: &[u8]) -> io::Result<()> {
        if let Some(journal) = DocumentReader::open(&self.dir)?
            && !journal.is_copy()?
        {
            self.write_to(&journal, vec![(keys::document(name), Some(Vec::new()))])?;
        }
        Files::new(&self.dir).write_key(name, content)
    }

    fn is_journal(&self) -> bool {
        access::is_journal(&self.dir)
    }

    fn dir(&self) -> &Path {
        &self.dir
    }
}
