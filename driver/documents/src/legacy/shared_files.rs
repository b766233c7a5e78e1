//! Copies the files between a state directory and etcd, as release 0.1.1 does.
//!
//! This lets its drivers and ours share a run while the machines are upgraded one by one.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::Path,
    sync::Mutex,
};

use checkpoint::etcd::{Cluster, EtcdError, Leadership, SharedFile};
use executor_util::{
    documents::{DocumentStore as _, Files},
    mutex::locked,
};
use executor_volume::{create_private_dir, error::if_found};

use super::names;
use crate::{etcd::local, seal};

/// The start of every file's name in etcd.
const FOLDER: &str = "state/";
/// Changes when someone other than the leader has changed a file. It exists once all files have
/// been uploaded.
const NEWS: &str = "news";
/// The folder of the state directory that gets this machine's copies after the import.
const SET_ASIDE: &str = "backups/shared-files";

type Contents = BTreeMap<String, Vec<u8>>;

#[derive(Debug)]
pub(crate) struct SharedFiles {
    pub(crate) cluster: Cluster,
    /// The providers whose nodes are on the driver's machine. Their files are not copied.
    local: BTreeSet<String>,
    /// The files as they were last seen in etcd. The lock orders all transfers.
    known: Mutex<Option<Contents>>,
}

impl SharedFiles {
    pub(crate) fn new(cluster: Cluster, local: BTreeSet<String>) -> Self {
        Self { cluster, local, known: Mutex::default() }
    }

    pub(crate) fn dir(&self) -> &Path {
        self.cluster.paths().dir()
    }

    /// True for the file of a provider whose nodes are on the driver's machine.
    pub(crate) fn is_local(&self, name: &str) -> bool {
        names::provider_of(name).is_some_and(|(provider, _)| self.local.contains(provider))
    }

    fn is_shared(&self, name: &str) -> bool {
        (names::is_document(name) || names::is_key(name)) && !self.is_local(name)
    }

    fn present(&self) -> Vec<String> {
        names::present(self.dir()).into_iter().filter(|name| !self.is_local(name)).collect()
    }

    /// The revision of the last announcement. `None` if nothing was ever uploaded.
    fn news(&self) -> Result<Option<u64>, EtcdError> {
        Ok(self.cluster.files(NEWS)?.get(NEWS).map(|file| file.revision))
    }

    fn announce(&self) -> Result<(), EtcdError> {
        let revision = self.news()?.unwrap_or_default();
        // If another writer comes first, its announcement covers this change too.
        self.cluster.swap_file(NEWS, revision, revision.to_string().as_bytes()).map(drop)
    }

    /// Uploads the files unless that was done, and makes the next [`Self::pull`] compare all.
    pub(crate) fn begin_leading(&self, leadership: &Leadership) -> Result<(), EtcdError> {
        *locked(&self.known) = None;
        let is_needed = self.news()?.is_none() && !self.present().is_empty();
        if is_needed { self.upload(leadership) } else { Ok(()) }
    }

    /// Replaces the files in etcd with those of the state directory.
    pub(crate) fn upload(&self, leadership: &Leadership) -> Result<(), EtcdError> {
        let present = self.present();
        present.iter().try_for_each(|name| self.upload_one(leadership, name))?;
        for stored in self.cluster.files(FOLDER)?.keys() {
            if !present.iter().any(|name| key(name) == *stored) {
                leadership.set_file(stored, None)?;
            }
        }
        self.announce()
    }

    /// Stores the private keys that only this machine has.
    pub(crate) fn upload_keys(&self, leadership: &Leadership) -> Result<(), EtcdError> {
        let is_known = |name: &str| locked(&self.known).iter().any(|it| it.contains_key(name));
        let mut own = self.present().into_iter().filter(|it| names::is_key(it) && !is_known(it));
        own.try_for_each(|name| self.upload_one(leadership, &name))
    }

    fn upload_one(&self, leadership: &Leadership, name: &str) -> Result<(), EtcdError> {
        let path = self.dir().join(name);
        let content = fs::read(&path).map_err(local(&path))?;
        leadership.set_file(&key(name), Some(&self.encode(name, &content)?))
    }

    /// Applies the changes among `files` to the state directory: all, or only those of tokens.
    pub(crate) fn pull(
        &self,
        files: BTreeMap<String, SharedFile>,
        all: bool,
    ) -> Result<(), EtcdError> {
        let (mut known, mut stored) = (locked(&self.known), Contents::new());
        let is_complete = files.contains_key(NEWS);
        for (name, file) in files {
            if let Some(name) = name.strip_prefix(FOLDER).filter(|name| self.is_shared(name)) {
                stored.insert(name.to_owned(), self.decode(name, file.content)?);
            }
        }
        let before = match known.as_ref() {
            // Without an upload, the files here may be the only ones.
            _ if !is_complete => Vec::new(),
            Some(known) => known.keys().cloned().collect(),
            None => self.present(),
        };
        // A private key that etcd lacks cannot be made again, so it is kept.
        let gone = before.iter().filter(|name| !stored.contains_key(*name) && !names::is_key(name));
        let is_new =
            |name: &&String| known.as_ref().and_then(|it| it.get(*name)) != stored.get(*name);
        let is_wanted = |name: &&String| all || matches!(&name[..], "tokens.json" | "grants.json");
        for name in stored.keys().filter(is_new).chain(gone).filter(is_wanted) {
            self.put_local(name, stored.get(name).map(Vec::as_slice))?;
        }
        *known = Some(stored);
        Ok(())
    }

    /// Stores a local change in etcd. If that fails, the change is undone, so that nothing comes to
    /// depend on a file that a successor would lack.
    pub(crate) fn push(
        &self,
        leadership: Option<&Leadership>,
        name: &str,
        content: Option<&[u8]>,
    ) -> Result<(), EtcdError> {
        if !self.is_shared(name) {
            return Ok(());
        }
        let mut known = locked(&self.known);
        let known = known.get_or_insert_default();
        let before = known.get(name).map(Vec::as_slice);
        let encoded = content.map(|content| self.encode(name, content)).transpose();
        let result = encoded.and_then(|encoded| match leadership {
            Some(leadership) => leadership.set_file(&key(name), encoded.as_deref()),
            None => self.swap(name, before, encoded.as_deref()),
        });
        if let Err(error) = result {
            return self.put_local(name, before).and(Err(error));
        }
        match content {
            Some(content) => known.insert(name.to_owned(), content.to_vec()),
            None => known.remove(name),
        };
        Ok(())
    }

    /// Changes a file without being the leader, unless someone else has changed it.
    fn swap(&self, name: &str, old: Option<&[u8]>, new: Option<&[u8]>) -> Result<(), EtcdError> {
        let (cluster, stored) = (&self.cluster, key(name));
        let found = cluster.files(&stored)?.remove(&stored);
        let revision = found.as_ref().map_or(0, |file| file.revision);
        let is_done = found.as_ref().map(|file| file.content.as_slice()) == old
            && match new {
                Some(new) => cluster.swap_file(&stored, revision, new)?,
                None => cluster.remove_file(&stored, revision)?,
            };
        if is_done { self.announce() } else { Err(EtcdError::Contended) }
    }

    /// Deletes the files in etcd, once the journal has them.
    pub(crate) fn remove_from_etcd(&self, leadership: &Leadership) -> Result<(), EtcdError> {
        // Without the announcement, nobody takes the missing files for deleted.
        leadership.set_file(NEWS, None)?;
        self.cluster.files(FOLDER)?.keys().try_for_each(|name| leadership.set_file(name, None))
    }

    /// Moves this machine's copies out of the way, because they no longer follow the documents.
    pub(crate) fn set_aside(&self) -> io::Result<()> {
        for name in self.present().into_iter().filter(|name| !names::is_key(name)) {
            let target = self.dir().join(SET_ASIDE).join(&name);
            create_private_dir(&target.with_file_name(""))?;
            if_found(fs::rename(self.dir().join(name), target))?;
        }
        Ok(())
    }

    fn put_local(&self, name: &str, content: Option<&[u8]>) -> Result<(), EtcdError> {
        let files = Files::new(self.dir());
        if files.get(name).is_ok_and(|found| found.as_deref() == content) {
            return Ok(());
        }
        files.set(name, content).map_err(local(&self.dir().join(name)))
    }

    fn encode(&self, name: &str, content: &[u8]) -> Result<Vec<u8>, EtcdError> {
        if !names::is_key(name) {
            return Ok(content.to_vec());
        }
        seal::seal(self.secret()?.as_deref(), name, content)
    }

    fn decode(&self, name: &str, stored: Vec<u8>) -> Result<Vec<u8>, EtcdError> {
        if names::is_key(name) {
            seal::open(self.secret()?.as_deref(), name, &stored)
        } else {
            Ok(stored)
        }
    }

    fn secret(&self) -> Result<Option<String>, EtcdError> {
        seal::secret(self.cluster.settings().encryption_key.as_ref())
    }
}

fn key(name: &str) -> String {
    format!("{FOLDER}{name}")
}
