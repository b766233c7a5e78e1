//! Documents: small named values, such as image locks, whose content the journal does not interpret.

use reconciler_model::time::Timestamp;

/// The document that exists once the journal has all others. Until then they are files in the state
/// directory. Its content identifies the journal and its backups.
pub const ORIGIN: &str = "origin";

/// A stored value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    /// Its name, with slashes between folders.
    pub name: String,
    /// The value.
    pub content: Vec<u8>,
    /// When it was written.
    pub modified: Timestamp,
}

/// A change to one document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DocumentWrite {
    /// The document.
    pub name: String,
    /// Its new value, or `None` to remove it.
    pub content: Option<Vec<u8>>,
    /// The time of the change.
    pub at: Timestamp,
}

impl From<Document> for DocumentWrite {
    fn from(Document { name, content, modified }: Document) -> Self {
        Self { name, content: Some(content), at: modified }
    }
}
