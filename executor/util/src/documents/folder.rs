//! The handle through which documents are read and written.

use std::{io, path::Path, sync::Arc};

use serde::{Serialize, de::DeserializeOwned};

use super::{
    attached,
    files::Files,
    queue::{self, Queued},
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

    /// Runs `work` on another thread, after all that was submitted for this run before. It may
    /// therefore read, change and write a document without a lock. It must not flush.
    pub fn submit<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> Queued<T> {
        let documents = self.clone();
        queue::submit(self.root(), move || work(&documents))
    }

    pub fn write_async(&self, changes: impl IntoIterator<Item = Change>) -> Queued<()> {
        let changes: Vec<_> = changes.into_iter().collect();
        self.submit(move |documents| documents.write(changes))
    }

    pub fn put_async(&self, name: &str, content: &[u8]) -> Queued<()> {
        self.write_async([(name.to_owned(), Some(content.to_vec()))])
    }

    pub fn put_json_async(&self, name: &str, value: &impl Serialize) -> Queued<()> {
        match serde_json::to_vec(value) {
            Ok(content) => self.put_async(name, &content),
            Err(error) => self.submit(move |_| Err(error.into())),
        }
    }

    pub fn remove_async(&self, name: &str) -> Queued<()> {
        self.write_async([(name.to_owned(), None)])
    }

    /// Waits for all that was submitted, so that a read sees it.
    pub async fn flush(&self) {
        queue::flush(self.root()).await;
    }

    /// Like [`Self::flush`], on a thread that may block.
    pub fn flush_blocking(&self) {
        queue::flush_blocking(self.root());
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
