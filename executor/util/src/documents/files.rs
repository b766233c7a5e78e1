//! Keeps each document in a private file.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use super::store::{Change, Document, DocumentStore};
use crate::atomic_file::{if_found, write_private};

#[derive(Clone, Debug)]
pub struct Files(PathBuf);

impl Files {
    pub fn new(dir: &Path) -> Self {
        Self(dir.to_owned())
    }

    /// Durably creates, replaces or removes one file.
    pub fn set(&self, name: &str, content: Option<&[u8]>) -> io::Result<()> {
        let path = self.0.join(name);
        if let Some(content) = content {
            return write_private(&path, content);
        }
        match (if_found(fs::remove_file(&path))?, path.parent()) {
            (Some(()), Some(dir)) => File::open(dir)?.sync_all(),
            _ => Ok(()),
        }
    }

    /// Reads one file with its time.
    pub fn document(&self, name: String) -> io::Result<Option<Document>> {
        let Some(content) = self.get(&name)? else { return Ok(None) };
        let Some(file) = if_found(fs::metadata(self.0.join(&name)))? else { return Ok(None) };
        Ok(Some(Document { name, content, modified: file.modified()? }))
    }
}

impl DocumentStore for Files {
    fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        if_found(fs::read(self.0.join(name)))
    }

    fn list(&self, folder: &str) -> io::Result<Vec<Document>> {
        let mut all = Vec::new();
        for entry in if_found(fs::read_dir(self.0.join(folder)))?.into_iter().flatten() {
            let entry = entry?;
            // A hidden file is a write in progress.
            let name = entry.file_name().into_string().ok().filter(|it| !it.starts_with('.'));
            if let (Some(name), true) = (name, entry.file_type()?.is_file()) {
                all.extend(self.document(format!("{folder}{name}"))?);
            }
        }
        Ok(all)
    }

    fn write(&self, changes: Vec<Change>) -> io::Result<()> {
        changes.iter().try_for_each(|(name, content)| self.set(name, content.as_deref()))
    }

    fn write_key(&self, name: &str, content: &[u8]) -> io::Result<()> {
        self.set(name, Some(content))
    }

    fn is_journal(&self) -> bool {
        false
    }

    fn dir(&self) -> &Path {
        &self.0
    }
}
