//! Keeps the tokens and grants in their files as well as in the journal.
//!
//! Drivers and commands up to 0.1.1 use only the files, and a revocation must apply at once,
//! whichever version makes or checks it. A change therefore goes to the file first, and a file that
//! exists wins over the journal. Version 0.1.2 removes the file instead, which keeps that rule true.
//!
//! A journal in etcd has no such files, because other machines change it too.

use std::{fs::File, io, os::unix::fs::OpenOptionsExt as _, path::Path};

use checkpoint::sqlite::documents::DocumentReader;
use executor_util::{
    atomic_file::PRIVATE,
    documents::{Change, DocumentStore as _, Files},
};

/// The files in a state directory that must leave it together with its journal.
pub const TOKEN_FILES: [&str; 2] = ["tokens.json", "grants.json"];
const LOCK: &str = "tokens.lock";

/// True if the document `name` is also kept in a file.
pub(crate) fn has_file(journal: &DocumentReader, name: &str) -> io::Result<bool> {
    Ok(TOKEN_FILES.contains(&name) && !journal.is_copy()?)
}

/// Reads a document, from its file if that wins.
pub(crate) fn current(
    dir: &Path,
    journal: &DocumentReader,
    name: &str,
) -> io::Result<Option<Vec<u8>>> {
    if has_file(journal, name)?
        && let Some(content) = Files::new(dir).get(name)?
    {
        return Ok(Some(content));
    }
    journal.get(name)
}

/// Writes the files that are missing, as after a restore or a change by 0.1.2.
pub(crate) fn write_missing(dir: &Path, journal: &DocumentReader) -> io::Result<()> {
    let files = Files::new(dir);
    for name in TOKEN_FILES {
        if has_file(journal, name)? && files.get(name)?.is_none() && journal.get(name)?.is_some() {
            let _lock = lock(dir)?;
            files.set(name, current(dir, journal, name)?.as_deref())?;
        }
    }
    Ok(())
}

/// Passes `changes` to `write`. If that fails, the files get their earlier content back, so that a
/// command which reports an error has granted nothing.
pub(crate) fn write_or_undo(
    dir: &Path,
    changes: Vec<Change>,
    write: impl FnOnce(Vec<Change>) -> io::Result<()>,
) -> io::Result<()> {
    if !changes.iter().any(|(name, _)| TOKEN_FILES.contains(&name.as_str())) {
        return write(changes);
    }
    let _lock = lock(dir)?;
    let files = Files::new(dir);
    let mut earlier = Vec::new();
    for name in TOKEN_FILES {
        earlier.push((name.to_owned(), files.get(name)?));
    }
    let written = write(changes);
    if written.is_err()
        && let Err(error) = files.write(earlier)
    {
        tracing::debug!(%error, "cannot put the token files back");
    }
    written
}

fn lock(dir: &Path) -> io::Result<File> {
    let file = File::options().create(true).append(true).mode(PRIVATE).open(dir.join(LOCK))?;
    file.lock()?;
    Ok(file)
}
