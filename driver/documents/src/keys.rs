//! Private keys, which are files in the state directory.
//!
//! Each has a document in `keys/`. That holds a copy that is encrypted with `store.encryption_key`,
//! or is empty if the journal has no copy.

use std::{collections::BTreeMap, io, path::Path};

use checkpoint::{
    etcd::{EncryptionKey, EtcdError},
    model::document::DocumentWrite,
    sqlite::{documents::DocumentReader, env_values},
};
use executor_util::documents::{DocumentStore as _, Files};
use reconciler_core::tree::CollectTree as _;

use crate::{legacy::names, seal, time::now};

const FOLDER: &str = "keys/";

/// The name of the document of the key file `name`.
pub(crate) fn document(name: &str) -> String {
    format!("{FOLDER}{name}")
}

/// The document with an encrypted copy of a key.
pub(crate) fn sealed(
    key: Option<&EncryptionKey>,
    name: &str,
    content: &[u8],
) -> Result<DocumentWrite, EtcdError> {
    let content = Some(seal::seal(seal::secret(key)?.as_deref(), name, content)?);
    Ok(DocumentWrite { name: document(name), content, at: now() })
}

/// The run's keys by file name, with their encrypted copies.
fn all(
    dir: &Path,
    journal: Option<&DocumentReader>,
) -> io::Result<BTreeMap<String, Option<Vec<u8>>>> {
    let files = names::present(dir).into_iter().filter(|name| names::is_key(name));
    let mut all: BTreeMap<_, _> = files.map(|name| (name, None)).collect_tree();
    for stored in journal.map(|it| it.list(FOLDER)).transpose()?.into_iter().flatten() {
        let copy = Some(stored.content).filter(|it| !it.is_empty());
        // The name becomes a path, and may come from a backup.
        let name = stored.name.strip_prefix(FOLDER).filter(|name| names::is_relative(name));
        all.extend(name.map(|name| (name.to_owned(), copy)));
    }
    Ok(all)
}

/// The content of the key files in `dir`, by name.
pub fn files(dir: &Path) -> io::Result<BTreeMap<String, Vec<u8>>> {
    let mut found = BTreeMap::new();
    for name in all(dir, DocumentReader::open(dir)?.as_ref())?.into_keys() {
        found.extend(Files::new(dir).get(&name)?.map(|content| (name, content)));
    }
    Ok(found)
}

/// The certificate that the run's gateways show each other. No journal has it.
const IDENTITY: &str = "gateways/identity.pem";

/// Like [`files`], with every other key that a driver on another machine needs. Without the identity
/// of the gateways, the hosts would refuse each other until all have a new one. The values of env files
/// go along, because the journal is incomplete without them.
pub fn of_driver(dir: &Path) -> io::Result<BTreeMap<String, Vec<u8>>> {
    let mut keys = files(dir)?;
    for name in [IDENTITY, env_values::FILE] {
        let content = executor_util::atomic_file::if_found(std::fs::read(dir.join(name)))?;
        keys.extend(content.map(|content| (name.to_owned(), content)));
    }
    Ok(keys)
}

/// The key files of which the journal has no current copy.
#[derive(Default)]
pub(crate) struct Stale {
    /// New copies.
    pub(crate) sealed: Vec<DocumentWrite>,
    /// The keys that have no copy at all, for lack of an encryption key.
    pub(crate) unsealed: Vec<String>,
}

pub(crate) fn without_current_copy(
    dir: &Path,
    journal: Option<&DocumentReader>,
    key: impl FnOnce() -> Option<EncryptionKey>,
) -> io::Result<Stale> {
    let (all, mut stale) = (all(dir, journal)?, Stale::default());
    let key = if all.is_empty() { None } else { key() };
    let secret = seal::secret(key.as_ref()).map_err(io::Error::other)?;
    for (name, copy) in all {
        let opened = copy.as_ref().and_then(|it| seal::open(secret.as_deref(), &name, it).ok());
        match Files::new(dir).get(&name)? {
            Some(file) if key.is_some() && opened.as_ref() != Some(&file) => {
                stale.sealed.push(sealed(key.as_ref(), &name, &file).map_err(io::Error::other)?);
            }
            _ if copy.is_none() => stale.unsealed.push(name),
            _ => {}
        }
    }
    Ok(stale)
}

/// Encrypts the key files that have no copy, or with `replace` all of them.
pub(crate) fn seal_files(
    dir: &Path,
    journal: &DocumentReader,
    key: Option<&EncryptionKey>,
    replace: bool,
) -> Result<Vec<DocumentWrite>, EtcdError> {
    let (failed, mut writes) = (crate::etcd::local(dir), Vec::new());
    for (name, copy) in all(dir, Some(journal)).map_err(&failed)? {
        let file = Files::new(dir).get(&name).map_err(&failed)?;
        if let Some(file) = file.filter(|_| replace || copy.is_none()) {
            writes.push(sealed(key, &name, &file)?);
        }
    }
    Ok(writes)
}

/// Makes each key file equal to its copy in the journal.
pub(crate) fn open_copies(
    dir: &Path,
    journal: &DocumentReader,
    key: Option<&EncryptionKey>,
) -> Result<(), EtcdError> {
    let (files, failed) = (Files::new(dir), crate::etcd::local(dir));
    for (name, copy) in all(dir, Some(journal)).map_err(&failed)? {
        let Some(copy) = copy else { continue };
        let content = seal::open(seal::secret(key)?.as_deref(), &name, &copy)?;
        if files.get(&name).map_err(&failed)?.as_ref() != Some(&content) {
            files.set(&name, Some(&content)).map_err(&failed)?;
        }
    }
    Ok(())
}

/// A key that could not be restored.
#[derive(Debug)]
pub struct Lost {
    pub name: String,
    /// The reason that its copy could not be used. `None` if there is no copy.
    pub cause: Option<EtcdError>,
}

/// Writes the key files that `dir` lacks from its journal, as after a restore. `key` is called only
/// if it lacks any.
pub fn restore(dir: &Path, key: impl FnOnce() -> Option<EncryptionKey>) -> io::Result<Vec<Lost>> {
    let mut missing = all(dir, DocumentReader::open(dir)?.as_ref())?;
    missing.retain(|name, _| !dir.join(name).exists());
    let (key, mut lost) = (if missing.is_empty() { None } else { key() }, Vec::new());
    for (name, copy) in missing {
        let open = |copy: Vec<u8>| seal::open(seal::secret(key.as_ref())?.as_deref(), &name, &copy);
        match copy.map(open) {
            Some(Ok(content)) => Files::new(dir).set(&name, Some(&content))?,
            failed => lost.push(Lost { name, cause: failed.and_then(Result::err) }),
        }
    }
    Ok(lost)
}
