//! Internal: keeps a run's documents, such as image locks or token hashes, in its journal.
//!
//! Providers and the driver use [`Documents`]. The store behind it depends on the process:
//!
//! | Process | Writes |
//! |---|---|
//! | The owner of the journal ([`own`], [`EtcdDocuments::lead`]) | Through the journal's writer, under its fence |
//! | A command ([`of`]) | In a transaction of its own |
//! | A command on etcd ([`EtcdDocuments::edit`]) | Through the leader's `inbox` |
//!
//! Private keys are files, of which the journal has at most an encrypted copy ([`keys`]). Earlier
//! releases kept all documents in files, which the first driver imports (`legacy`).
//!
//! May depend on: `checkpoint`, `executor-util`, `executor-volume`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod etcd;
mod inbox;
pub mod keys;
mod legacy;
pub mod machine;
mod seal;
mod store;
#[cfg(test)]
mod tests;
mod time;

use std::{io, path::Path, sync::Arc};

use checkpoint::{
    etcd::EncryptionKey,
    local::paths::StatePaths,
    model::document::DocumentWrite,
    sqlite::{
        Journal,
        documents::{self, DocumentReader},
    },
};
pub use etcd::{EtcdDocuments, Sharing};
use executor_util::documents::{Attachment, Documents, attach, attach_default};
pub use legacy::{export::to_files, tokens::TOKEN_FILES};

use crate::{
    legacy::import,
    store::{command::CommandStore, owner::OwnerStore},
};

/// The documents of a state directory. From now on, its providers find theirs too.
pub fn of(paths: &StatePaths) -> Documents {
    attach_default(paths.dir(), || Arc::new(CommandStore::new(paths.dir())));
    Documents::of(paths.dir())
}

/// Imports the files of earlier releases into `journal`, which is in `paths` and not in etcd. Until
/// the result is dropped, this process writes documents as the journal's owner.
pub fn own(paths: &StatePaths, journal: &Journal) -> io::Result<Attachment> {
    drop(of(paths));
    let store = OwnerStore::new(paths.dir(), journal.documents(), None);
    // A command that finds no documents in the journal writes a file, so look again afterwards.
    if store.import(|_| true)? {
        store.import(|_| true)?;
    }
    let written =
        journal.documents().read(|reader| legacy::tokens::write_missing(paths.dir(), reader));
    if let Err(error) = written {
        tracing::warn!(%error, "cannot write the token files that versions up to 0.1.1 read");
    }
    Ok(attach(Arc::new(store)))
}

/// The additions that make a backup complete.
#[derive(Debug, Default)]
pub struct Supplement {
    pub writes: Vec<DocumentWrite>,
    /// The private keys that the backup lacks all the same.
    pub missing_keys: Vec<String>,
}

/// Prepares a backup of the journal in `dir`: adds the files that no driver has imported yet, and
/// encrypts the private keys. `key` is called only if there are any.
pub fn supplement(
    dir: &Path,
    key: impl FnOnce() -> Option<EncryptionKey>,
) -> io::Result<Supplement> {
    let journal = DocumentReader::open(dir)?;
    let mut writes = Vec::new();
    if journal.is_none() && !legacy::names::present(dir).is_empty() {
        writes = import::changes(dir, None, |_| true)?;
    } else if let Some(journal) = &journal
        && !journal.is_copy()?
    {
        writes = import::changes(dir, Some(journal), |name| TOKEN_FILES.contains(&name))?;
    }
    let stale = keys::without_current_copy(dir, journal.as_ref(), key)?;
    if !stale.sealed.is_empty() && journal.is_some_and(|it| it.is_copy().is_ok_and(|is| !is)) {
        // This keeps the backup equal to the journal. It is complete without.
        drop(documents::write(dir, &stale.sealed));
    }
    writes.extend(stale.sealed);
    Ok(Supplement { writes, missing_keys: stale.unsealed })
}
