//! The interface to the place where documents are kept.

use std::{fmt, io, path::Path, time::SystemTime};

/// A stored value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    pub name: String,
    pub content: Vec<u8>,
    pub modified: SystemTime,
}

/// The name of a document with its new content, or with `None` to remove it.
pub type Change = (String, Option<Vec<u8>>);

/// The place of a directory's documents. Names are paths within it. Every call may block.
pub trait DocumentStore: fmt::Debug + Send + Sync {
    fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>>;

    /// The documents in `folder`, which is empty or ends with a slash. A journal also returns
    /// those in the folders below.
    fn list(&self, folder: &str) -> io::Result<Vec<Document>>;

    /// Makes `changes` in order. A journal makes all or none.
    fn write(&self, changes: Vec<Change>) -> io::Result<()>;

    /// Writes the file of a private key. A journal gets at most an encrypted copy.
    fn write_key(&self, name: &str, content: &[u8]) -> io::Result<()>;

    /// True if the documents are in a journal.
    fn is_journal(&self) -> bool;

    /// True if drivers on other machines see the changes.
    fn is_shared(&self) -> bool {
        false
    }

    /// The directory.
    fn dir(&self) -> &Path;
}
