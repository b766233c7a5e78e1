//! The steps that the stores share.

use std::{io, path::Path};

use checkpoint::{model::document::DocumentWrite, sqlite::documents::DocumentReader};
use executor_util::documents::{Change, Document, DocumentStore as _, Files};

use crate::{
    legacy::tokens,
    time::{now, system},
};

/// Reads a document from the journal in `dir`, or from its file until a driver has imported that.
pub(super) fn get(dir: &Path, name: &str) -> io::Result<Option<Vec<u8>>> {
    DocumentReader::open(dir)?
        .map_or_else(|| Files::new(dir).get(name), |journal| tokens::current(dir, &journal, name))
}

/// Like [`get`], for a folder.
pub(super) fn list(dir: &Path, folder: &str) -> io::Result<Vec<Document>> {
    DocumentReader::open(dir)?
        .map_or_else(|| Files::new(dir).list(folder), |it| listed(&it, folder))
}

pub(super) fn listed(journal: &DocumentReader, folder: &str) -> io::Result<Vec<Document>> {
    let convert = |it: checkpoint::model::document::Document| Document {
        name: it.name,
        content: it.content,
        modified: system(it.modified),
    };
    Ok(journal.list(folder)?.into_iter().map(convert).collect())
}

pub(super) fn is_journal(dir: &Path) -> bool {
    !matches!(DocumentReader::open(dir), Ok(None))
}

/// The writes for `changes`, or none if they change nothing.
///
/// It removes the files from which these documents were imported. Those stay until now for an
/// earlier release, but the next import would take them for newer. The files of [`tokens`] are
/// updated instead.
pub(super) fn prepare(
    dir: &Path,
    journal: &DocumentReader,
    changes: Vec<Change>,
) -> io::Result<Vec<DocumentWrite>> {
    let files = Files::new(dir);
    let mut imported = Vec::new();
    for (name, content) in &changes {
        if tokens::has_file(journal, name)? {
            files.set(name, content.as_deref())?;
        } else if crate::legacy::names::is_document(name) {
            imported.push(name);
        }
    }
    let is_stored = |(name, new): &Change| journal.get(name).is_ok_and(|old| old == *new);
    if changes.iter().all(is_stored) {
        return Ok(Vec::new());
    }
    imported.into_iter().try_for_each(|name| files.set(name, None))?;
    let at = now();
    Ok(changes.into_iter().map(|(name, content)| DocumentWrite { name, content, at }).collect())
}
