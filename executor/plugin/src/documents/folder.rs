//! The handle through which documents are read and written.

use std::{io, path::Path, sync::Arc};

use serde::{Serialize, de::DeserializeOwned};

use super::{
    attached,
    files::Files,
    store::{Change, Document, DocumentStore},
};

/// One folder of documents.
#[derive(Clone, Debug)]
pub struct Documents {
    store: Arc<dyn DocumentStore>,
    /// Empty, or ends with a slash.
    prefix: String,
}

impl Documents {
    /// The documents of `dir`: in the journal if that is within an [attached](super::attach) state
    /// directory, and otherwise in its files.
    pub fn of(dir: &Path) -> Self {
        let Some((store, within)) = attached::find(dir) else { return Self::files(dir) };
        let parts = within.iter().map(|part| part.to_string_lossy() + "/");
        Self { store, prefix: parts.collect() }
    }

    /// Documents that describe other files in `dir`, and must therefore stay with them.
    pub fn files(dir: &Path) -> Self {
        Self { store: Arc::new(Files::new(dir)), prefix: String::new() }
    }

    #[must_use]
    pub fn folder(&self, name: &str) -> Self {
        Self { store: Arc::clone(&self.store), prefix: format!("{}{name}/", self.prefix) }
    }

    pub fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        self.store.get(&self.full_name(name))
    }

    pub fn get_json<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        Ok(self.get(name)?.map(|bytes| serde_json::from_slice(&bytes)).transpose()?)
    }

    /// The documents of this folder, with their names within it.
    pub fn list(&self) -> io::Result<Vec<Document>> {
        let mut all = self.store.list(&self.prefix)?;
        for document in &mut all {
            document.name.drain(..self.prefix.len());
        }
        Ok(all)
    }

    pub fn put(&self, name: &str, content: &[u8]) -> io::Result<()> {
        self.write([(name.to_owned(), Some(content.to_vec()))])
    }

    pub fn put_json(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        self.put(name, &serde_json::to_vec(value)?)
    }

    /// Removes a document, if it exists.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        self.write([(name.to_owned(), None)])
    }

    /// See [`DocumentStore::write`].
    pub fn write(&self, changes: impl IntoIterator<Item = Change>) -> io::Result<()> {
        let changes = changes.into_iter().map(|(name, content)| (self.full_name(&name), content));
        self.store.write(changes.collect())
    }

    /// See [`DocumentStore::write_key`].
    pub fn write_key(&self, name: &str, content: &[u8]) -> io::Result<()> {
        self.store.write_key(&self.full_name(name), content)
    }

    /// The run's state directory or, outside of one, the directory of these documents.
    pub fn root(&self) -> &Path {
        self.store.dir()
    }

    pub fn is_journal(&self) -> bool {
        self.store.is_journal()
    }

    pub fn is_shared(&self) -> bool {
        self.store.is_shared()
    }

    /// Names a document in a message.
    pub fn describe(&self, name: &str) -> String {
        let name = self.full_name(name);
        if self.is_journal() {
            format!("the journal's {name}")
        } else {
            self.store.dir().join(name).display().to_string()
        }
    }

    /// Tells an operator how to remove a document.
    pub fn how_to_remove(&self, name: &str) -> String {
        if self.is_journal() {
            format!("run `levelhead journal forget {}`", self.full_name(name))
        } else {
            format!("remove {}", self.describe(name))
        }
    }

    fn full_name(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}
