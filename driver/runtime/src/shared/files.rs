//! Copies files between a state directory and etcd.

use std::{
    collections::BTreeMap,
    fs, io,
    path::Path,
    sync::{Arc, Mutex},
};

use checkpoint::{
    etcd::{Cluster, EncryptionKey, EtcdError, Leadership},
    local::make_dir,
    sqlite::reader::is_locked,
    store::OpenError,
};
use driver_controller::{options::Options, private_file};
use executor_plugin::mutex::locked;

use super::{
    applied::Applied,
    names::{Form, Names, is_access},
    seal,
};

/// The start of every file's name in etcd.
const FOLDER: &str = "state/";
/// Changes when someone other than the leader has changed a file. It exists once all files have
/// been uploaded.
const NEWS: &str = "news";

type Contents = BTreeMap<String, Vec<u8>>;

/// The files that every driver of a run on etcd needs, beside the journal. All calls block.
#[derive(Clone)]
pub struct Shared(Arc<Inner>);

struct Inner {
    cluster: Cluster,
    names: Names,
    providers: Applied,
    /// The files as they were last seen in etcd. The lock orders all transfers.
    known: Mutex<Option<Contents>>,
}

impl Shared {
    /// Prepares to share the state directory of `cluster`, whose run has the providers in `options`.
    pub fn new(cluster: &Cluster, options: &Options) -> Self {
        let (cluster, providers) = (cluster.clone(), Applied::new("", &options.providers));
        Self(Arc::new(Inner {
            cluster,
            names: Names::of(options),
            providers,
            known: Mutex::default(),
        }))
    }

    /// Replaces the files in etcd with those of the state directory.
    ///
    /// # Errors
    /// Fails if etcd or a file cannot be used, or if a private key cannot be encrypted.
    pub fn upload(&self, leadership: &Leadership) -> Result<(), EtcdError> {
        let (dir, providers) = (self.dir(), &self.0.providers);
        providers.write(dir, true).map_err(|error| local(dir, error))?;
        self.upload_present(leadership)
    }

    /// Replaces the shared files of the state directory with those in etcd.
    ///
    /// # Errors
    /// Fails if etcd or a file cannot be used, or if a private key cannot be decrypted.
    pub fn download(&self) -> Result<(), EtcdError> {
        *locked(&self.0.known) = None;
        self.pull(true)
    }

    /// Like [`Self::download`], but leaves the providers' files to a driver that leads on this
    /// machine. After the first call, it copies only what has changed in etcd.
    ///
    /// # Errors
    /// Fails if etcd or a file cannot be used, or if a private key cannot be decrypted.
    pub fn refresh(&self) -> Result<(), EtcdError> {
        self.pull(!is_locked(self.dir()).unwrap_or(false))
    }

    pub(super) fn dir(&self) -> &Path {
        self.0.cluster.paths().dir()
    }

    /// The revision of the last announcement. `None` if nothing was ever uploaded.
    pub(super) fn news(&self) -> Result<Option<u64>, EtcdError> {
        Ok(self.0.cluster.files(NEWS)?.get(NEWS).map(|file| file.revision))
    }

    fn announce(&self) -> Result<(), EtcdError> {
        let revision = self.news()?.unwrap_or_default();
        // If another writer comes first, its announcement covers this change too.
        self.0.cluster.swap_file(NEWS, revision, revision.to_string().as_bytes()).map(drop)
    }

    pub(super) fn upload_present(&self, leadership: &Leadership) -> Result<(), EtcdError> {
        let present = self.0.names.present(self.dir());
        for name in &present {
            let path = self.dir().join(name);
            let content = fs::read(&path).map_err(|error| local(&path, error))?;
            leadership.set_file(&key(name), Some(&self.encode(name, &content)?))?;
        }
        for stored in self.0.cluster.files(FOLDER)?.keys() {
            if !present.iter().any(|name| stored.strip_prefix(FOLDER) == Some(name.as_str())) {
                leadership.set_file(stored, None)?;
            }
        }
        self.announce()
    }

    /// Applies the changes in etcd to the state directory: all, or only those of tokens. It fails,
    /// and changes nothing, if etcd was emptied or restored or holds another journal.
    pub(super) fn pull(&self, all: bool) -> Result<(), EtcdError> {
        let _turn = self.take_turn()?;
        let mut known = locked(&self.0.known);
        let mut stored = Contents::new();
        let files = self.0.cluster.current_files()?;
        let is_complete = files.contains_key(NEWS);
        for (name, file) in files {
            let Some(name) = name.strip_prefix(FOLDER) else { continue };
            let content = match self.0.names.form(name) {
                Some(Form::Plain) => file.content,
                Some(Form::Sealed) => seal::open(self.secret()?.as_deref(), name, &file.content)?,
                None => continue,
            };
            stored.insert(name.to_owned(), content);
        }
        let before = match known.as_ref() {
            // Without an upload, the files here may be the only ones.
            _ if !is_complete => Vec::new(),
            Some(known) => known.keys().cloned().collect(),
            None => self.0.names.present(self.dir()),
        };
        // A private key that etcd lacks cannot be made again, so it is kept.
        let is_plain = |name: &&String| self.0.names.form(name) == Some(Form::Plain);
        let gone = before.iter().filter(|name| !stored.contains_key(*name)).filter(is_plain);
        let is_new =
            |name: &&String| known.as_ref().and_then(|it| it.get(*name)) != stored.get(*name);
        for name in stored.keys().filter(is_new).chain(gone).filter(|name| all || is_access(name)) {
            self.put_local(name, stored.get(name).map(Vec::as_slice))?;
        }
        *known = Some(stored);
        Ok(())
    }

    /// Keeps other downloads into the state directory waiting: a standby's last one can overlap
    /// with its first as the leader, and a command's with either.
    fn take_turn(&self) -> Result<fs::File, EtcdError> {
        make_dir(self.dir())?;
        let locked = fs::File::open(self.dir()).and_then(|dir| dir.lock().map(|()| dir));
        locked.map_err(|error| local(self.dir(), error))
    }

    /// Stores the private keys that only this machine has.
    pub(super) fn upload_keys(&self, leadership: &Leadership) -> Result<(), EtcdError> {
        for name in self.0.names.present(self.dir()) {
            let is_known = locked(&self.0.known).as_ref().is_some_and(|it| it.contains_key(&name));
            if !is_known && self.0.names.form(&name) == Some(Form::Sealed) {
                let path = self.dir().join(&name);
                let content = fs::read(&path).map_err(|error| local(&path, error))?;
                leadership.set_file(&key(&name), Some(&self.encode(&name, &content)?))?;
            }
        }
        Ok(())
    }

    /// Stores a local change in etcd. If that fails, the change is undone, so that nothing comes to
    /// depend on a file that a successor would lack.
    pub(super) fn push(
        &self,
        leadership: Option<&Leadership>,
        name: &str,
        content: Option<&[u8]>,
    ) -> Result<(), EtcdError> {
        if self.0.names.form(name).is_none() {
            return Ok(());
        }
        let mut known = locked(&self.0.known);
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
        let (cluster, stored) = (&self.0.cluster, key(name));
        let found = cluster.files(&stored)?.remove(&stored);
        let revision = found.as_ref().map_or(0, |file| file.revision);
        let is_done = found.as_ref().map(|file| file.content.as_slice()) == old
            && match new {
                Some(new) => cluster.swap_file(&stored, revision, new)?,
                None => cluster.remove_file(&stored, revision)?,
            };
        if is_done { self.announce() } else { Err(EtcdError::Contended) }
    }

    fn put_local(&self, name: &str, content: Option<&[u8]>) -> Result<(), EtcdError> {
        let path = self.dir().join(name);
        let result = match content {
            _ if fs::read(&path).ok().as_deref() == content => return Ok(()),
            Some(content) => {
                make_dir(self.dir())?;
                private_file::replace_here(&path, content)
            }
            None => fs::remove_file(&path),
        };
        result.map_err(|error| local(&path, error))
    }

    fn encode(&self, name: &str, content: &[u8]) -> Result<Vec<u8>, EtcdError> {
        match self.0.names.form(name) {
            Some(Form::Sealed) => seal::seal(self.secret()?.as_deref(), name, content),
            Some(Form::Plain) | None => Ok(content.to_vec()),
        }
    }

    fn secret(&self) -> Result<Option<String>, EtcdError> {
        let key = self.0.cluster.settings().encryption_key.as_ref();
        key.map(EncryptionKey::read).transpose().map_err(EtcdError::Settings)
    }
}

fn key(name: &str) -> String {
    format!("{FOLDER}{name}")
}

pub(super) fn local(path: &Path, error: io::Error) -> EtcdError {
    OpenError::Io { path: path.to_owned(), source: Box::new(error) }.into()
}
