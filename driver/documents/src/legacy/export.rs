//! Turns the documents back into files.

use std::{io, path::Path};

use checkpoint::{
    model::document::{DocumentWrite, ORIGIN},
    sqlite::documents::{self, DocumentReader},
};
use executor_util::documents::Files;

use super::{names, tokens};

/// Moves the documents of the journal in `dir` to the files that an earlier release reads. No
/// driver may be running. A journal in etcd is left alone.
pub fn to_files(dir: &Path) -> io::Result<()> {
    let Some(journal) = DocumentReader::open(dir)? else { return Ok(()) };
    if journal.is_copy()? {
        return Ok(());
    }
    let mut removed = Vec::new();
    for document in journal.list("")? {
        if names::is_document(&document.name) {
            let content = tokens::current(dir, &journal, &document.name)?;
            Files::new(dir).set(&document.name, content.as_deref())?;
        } else if document.name != ORIGIN {
            continue;
        }
        removed.push(DocumentWrite { content: None, ..document.into() });
    }
    drop(journal);
    documents::write(dir, &removed)
}
