//! Small values beside the journal, through which drivers and commands on any machine communicate.

use std::collections::BTreeMap;

use super::{
    cluster::Cluster,
    election::Leadership,
    error::EtcdError,
    gateway::wire::{Compare, Int, Op, Range, Txn},
};

/// How often a change is tried again after another writer came first.
const TRIES: usize = 8;

/// A file in etcd.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SharedFile {
    /// The content. It is stored as it is, so it must not contain a secret.
    pub content: Vec<u8>,
    /// Increases with each change.
    pub revision: u64,
}

impl Cluster {
    /// The shared files whose names start with `start`, by name, as of one moment.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable.
    pub fn files(&self, start: &str) -> Result<BTreeMap<String, SharedFile>, EtcdError> {
        self.files_at(start, 0)
    }

    /// All shared files, as of a moment at which etcd held the journal that this machine has a copy
    /// of. Only these may replace the machine's own files.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable, was emptied or restored, or holds another journal.
    pub fn current_files(&self) -> Result<BTreeMap<String, SharedFile>, EtcdError> {
        for _ in 0..TRIES {
            let (local, stored) = (self.local()?, self.stored()?);
            stored.check_active()?;
            self.check_not_behind(local.as_ref(), &stored)?;
            let files = match self.files_at("", stored.revision) {
                Err(EtcdError::Contended) => continue,
                files => files?,
            };
            // This comes last, because a restore in between gives the revision another meaning.
            return self.check_mark(&stored).map(|()| files);
        }
        Err(EtcdError::Contended)
    }

    /// A `revision` of zero is the latest.
    fn files_at(
        &self,
        start: &str,
        revision: u64,
    ) -> Result<BTreeMap<String, SharedFile>, EtcdError> {
        let folder = self.file_key("");
        let mut range = Range { revision: Int(revision), ..Range::key(&self.file_key(start)) };
        range.end.0 = [&range.key.0[..], &[0xff]].concat();
        let files = self.client().list(range, 256)?.into_iter().filter_map(|found| {
            let name = String::from_utf8(found.key.0).ok()?.strip_prefix(&folder)?.to_owned();
            Some((name, SharedFile { content: found.value.0, revision: found.mod_revision.0 }))
        });
        Ok(files.collect())
    }

    /// Stores a file that any machine may change, if it is still at `revision`. That is zero for a
    /// new file. Returns false if it is not.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable or full.
    pub fn swap_file(&self, name: &str, revision: u64, content: &[u8]) -> Result<bool, EtcdError> {
        let key = self.file_key(name);
        let result = self.client().txn(&Txn {
            compare: vec![Compare::modified(&key, revision)],
            success: vec![Op::put(&key, content.to_vec())],
            failure: vec![Op::Get(Range::key(&key))],
        })?;
        Ok(result.succeeded || matches!(result.found(), [Some(it)] if it.value.0 == content))
    }

    /// Removes a file that any machine may change, if it is still at `revision`. Returns false if
    /// it is not.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable.
    pub fn remove_file(&self, name: &str, revision: u64) -> Result<bool, EtcdError> {
        let key = self.file_key(name);
        let result = self.client().txn(&Txn {
            compare: vec![Compare::modified(&key, revision)],
            success: vec![Op::delete(Range::key(&key))],
            failure: vec![Op::Get(Range::key(&key))],
        })?;
        Ok(result.succeeded || matches!(result.found(), [None]))
    }

    fn file_key(&self, name: &str) -> String {
        format!("{}/{name}", self.keys().files)
    }
}

impl Leadership {
    /// Stores a file of at most 1 MiB, or with `None` removes it.
    ///
    /// # Errors
    ///
    /// Fails if this driver no longer leads, or if etcd is unreachable or full.
    pub fn set_file(&self, name: &str, content: Option<&[u8]>) -> Result<(), EtcdError> {
        let key = self.cluster().file_key(name);
        for _ in 0..TRIES {
            let (_, [found]) = self.cluster().client().get([&key])?;
            if found.as_ref().map(|found| &found.value.0[..]) == content {
                return Ok(());
            }
            let unchanged = Compare::modified(&key, found.map_or(0, |found| found.mod_revision.0));
            let write = match content {
                Some(content) => Op::put(&key, content.to_vec()),
                None => Op::delete(Range::key(&key)),
            };
            if self.writer().write(vec![unchanged], vec![write])? {
                return Ok(());
            }
        }
        Err(EtcdError::Contended)
    }
}
