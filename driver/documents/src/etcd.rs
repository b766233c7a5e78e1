//! Keeps the documents of a run in etcd usable while a leader, a standby or a command runs.

use std::{
    collections::BTreeSet,
    fs, io,
    path::Path,
    sync::{
        Arc,
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::Duration,
};

use checkpoint::{
    etcd::{Cluster, EncryptionKey, EtcdError, Leadership},
    local::make_dir,
    sqlite::{
        Journal,
        documents::{self, DocumentReader},
        reader::is_locked,
    },
    store::OpenError,
};
use executor_util::documents::{Attachment, attach};

use crate::{
    inbox, keys,
    legacy::{import, shared_files::SharedFiles},
    store::{editor::EditorStore, owner::OwnerStore},
};

/// How often a leader looks for the changes of commands.
const LEADER_INTERVAL: Duration = Duration::from_millis(250);
/// How often a standby updates its keys.
const STANDBY_INTERVAL: Duration = Duration::from_secs(1);

/// The documents are kept up to date, and can be changed, until this is dropped.
#[must_use]
pub struct Sharing {
    _store: Option<Attachment>,
    /// The thread that polls etcd ends with this.
    _stop: Option<mpsc::Sender<()>>,
}

/// One machine's access to the documents of a run in etcd. All calls block.
#[derive(Clone)]
pub struct EtcdDocuments(Arc<SharedFiles>);

impl EtcdDocuments {
    /// `local` names the providers whose nodes run on the driver's machine.
    pub fn new(cluster: &Cluster, local: BTreeSet<String>) -> Self {
        drop(crate::of(cluster.paths()));
        Self(Arc::new(SharedFiles::new(cluster.clone(), local)))
    }

    pub fn dir(&self) -> &Path {
        self.0.dir()
    }

    fn key(&self) -> Option<&EncryptionKey> {
        self.0.cluster.settings().encryption_key.as_ref()
    }

    fn journal(&self) -> Result<Option<DocumentReader>, EtcdError> {
        DocumentReader::open(self.dir()).map_err(local(self.dir()))
    }

    /// True if the state directory has a copy of the journal that includes the documents.
    pub fn has_complete_copy(&self) -> Result<bool, EtcdError> {
        self.journal()?.map_or(Ok(false), |it| it.is_copy().map_err(local(self.dir())))
    }

    /// Prepares the state directory's journal for being stored in etcd.
    pub fn upload(&self, leadership: &Leadership) -> Result<(), EtcdError> {
        let (dir, failed) = (self.dir(), local(self.dir()));
        let Some(journal) = self.journal()? else { return self.0.upload(leadership) };
        if self.has_complete_copy()? {
            return Ok(());
        }
        let mut writes = import::changes(dir, Some(&journal), |_| true).map_err(&failed)?;
        writes.extend(keys::seal_files(dir, &journal, self.key(), true)?);
        documents::write(dir, &writes).map_err(&failed)
    }

    /// Updates this machine's copy of the journal and its key files. Unless `is_leading`, it leaves
    /// the files to a driver that leads on this machine.
    ///
    /// It fails, and changes nothing, if etcd was emptied or restored or holds another journal.
    pub fn update(&self, is_leading: bool) -> Result<(), EtcdError> {
        let (dir, _turn) = (self.dir(), self.take_turn()?);
        let may_write = is_leading || !is_locked(dir).unwrap_or(false);
        let files = self.0.cluster.current_files()?;
        self.0.cluster.catch_up()?;
        match self.journal()? {
            None => self.0.pull(files, may_write),
            Some(journal) if may_write => {
                self.0.set_aside().map_err(local(dir))?;
                keys::open_copies(dir, &journal, self.key())
            }
            Some(_) => Ok(()),
        }
    }

    /// Keeps other updates of the state directory waiting: a standby's last one can overlap with
    /// its first as the leader, and a command's with either.
    fn take_turn(&self) -> Result<fs::File, EtcdError> {
        make_dir(self.dir())?;
        let locked = fs::File::open(self.dir()).and_then(|dir| dir.lock().map(|()| dir));
        locked.map_err(local(self.dir()))
    }

    /// Lets the leader write documents to its `journal`, and serves the changes of commands.
    pub fn lead(&self, leadership: &Leadership, journal: &Journal) -> Result<Sharing, EtcdError> {
        let (dir, failed, cluster) = (self.dir(), local(self.dir()), self.0.cluster.clone());
        let store = OwnerStore::new(dir, journal.documents(), Some(cluster.clone()));
        if self.journal()?.is_none() {
            self.0.begin_leading(leadership)?;
            self.update(true)?;
            if !leadership.exclude_earlier_releases()? {
                return self.lead_with_files(leadership);
            }
            let _turn = self.take_turn()?;
            store.import(|_| true).map_err(&failed)?;
            // A command that found no documents in the journal may have shared a file meanwhile.
            self.0.pull(cluster.current_files()?, true)?;
            store.import(|_| true).map_err(&failed)?;
        }
        self.update(true)?;
        store.import(|name| self.0.is_local(name)).map_err(&failed)?;
        if let Some(journal) = self.journal()? {
            store.commit(keys::seal_files(dir, &journal, self.key(), false)?).map_err(&failed)?;
        }
        self.0.remove_from_etcd(leadership)?;
        let owner = store.clone();
        let commit = move |this: &Self| {
            inbox::serve(&cluster, |writes| owner.commit(writes).map_err(local(this.dir())))
        };
        let stop = self.poll(LEADER_INTERVAL, commit)?;
        Ok(Sharing { _store: Some(attach(Arc::new(store))), _stop: Some(stop) })
    }

    /// Keeps sharing files, because a standby of release 0.1.1 needs them.
    fn lead_with_files(&self, leadership: &Leadership) -> Result<Sharing, EtcdError> {
        self.0.upload_keys(leadership)?;
        let stop = self.poll(STANDBY_INTERVAL, |this| this.update(true))?;
        Ok(Sharing { _store: Some(self.attach(Some(leadership.clone()))), _stop: Some(stop) })
    }

    /// Keeps a standby up to date. `refreshed` is called after each update.
    pub fn follow(
        &self,
        mut refreshed: impl FnMut() + Send + 'static,
    ) -> Result<Sharing, EtcdError> {
        let update = move |this: &Self| this.update(false).map(|()| refreshed());
        Ok(Sharing { _store: None, _stop: Some(self.poll(STANDBY_INTERVAL, update)?) })
    }

    /// Lets a command change documents.
    pub fn edit(&self) -> Result<Sharing, EtcdError> {
        self.update(false)?;
        Ok(Sharing { _store: Some(self.attach(None)), _stop: None })
    }

    fn attach(&self, leadership: Option<Leadership>) -> Attachment {
        attach(Arc::new(EditorStore { files: Arc::clone(&self.0), leadership }))
    }

    /// Calls `update` on a thread, once in each `interval`.
    fn poll(
        &self,
        interval: Duration,
        mut update: impl FnMut(&Self) -> Result<(), EtcdError> + Send + 'static,
    ) -> Result<mpsc::Sender<()>, EtcdError> {
        let (this, (stop, stopped)) = (self.clone(), mpsc::channel::<()>());
        let run = move || {
            let mut has_failed = false;
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let result = update(&this);
                if let (Err(error), false) = (&result, has_failed) {
                    tracing::warn!(%error, "cannot update the documents that the drivers share");
                }
                has_failed = result.is_err();
            }
        };
        let spawned = thread::Builder::new().name("documents".to_owned()).spawn(run);
        spawned.map(|_detached| stop).map_err(local(self.dir()))
    }
}

/// Adds the path to an error of this machine.
pub(crate) fn local(path: &Path) -> impl Fn(io::Error) -> EtcdError {
    move |error| OpenError::Io { path: path.to_owned(), source: Box::new(error) }.into()
}
