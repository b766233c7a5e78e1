//! Gives a driver or a command the documents and keys of a run in etcd.

use checkpoint::{
    etcd::{Cluster, EtcdError, Leadership},
    sqlite::Journal,
    store::OpenError,
};
use driver_controller::options::Options;
use driver_documents::{EtcdDocuments, Sharing};
use driver_event_loop::applied::Applied;
use reconciler_core::{id::ProviderName, tree::CollectTree as _};

/// The documents and keys that every driver of a run on etcd needs. All calls block.
#[derive(Clone)]
pub struct Shared {
    documents: EtcdDocuments,
    providers: Applied,
}

impl Shared {
    /// Prepares access to those of `cluster`, whose run has the providers in `options`.
    pub fn new(cluster: &Cluster, options: &Options) -> Self {
        let declared = options.all_providers();
        // An older copy of the config file may lack a provider that is tied to a machine.
        let backends = options.documents().folder("backends").list().unwrap_or_default();
        let tied = backends.into_iter().filter_map(|document| {
            let name: ProviderName = document.name.strip_suffix(".machine")?.parse().ok()?;
            (!declared.contains_key(&name)).then_some(name)
        });
        let local = tied.chain(options.machine_local()).map(|name| name.to_string()).collect_tree();
        let providers = Applied::new("", &options.providers);
        Self { documents: EtcdDocuments::new(cluster, local), providers }
    }

    /// Prepares the state directory for its journal being stored in etcd, so that the other
    /// machines get all that they need.
    ///
    /// # Errors
    /// Fails if etcd or a file cannot be used, or if a private key cannot be encrypted.
    pub fn upload(&self, leadership: &Leadership) -> Result<(), EtcdError> {
        let dir = self.documents.dir();
        if !self.documents.has_complete_copy()? {
            let failed = |error| OpenError::Io { path: dir.to_owned(), source: Box::new(error) };
            self.providers.write(dir).map_err(failed)?;
        }
        self.documents.upload(leadership)
    }

    /// Brings the state directory up to date with etcd, including its private keys.
    ///
    /// # Errors
    /// Fails if etcd or a file cannot be used, or if a private key cannot be decrypted.
    pub fn download(&self) -> Result<(), EtcdError> {
        self.documents.update(true)
    }

    /// Like [`Self::download`], but leaves the files to a driver that leads on this machine.
    ///
    /// # Errors
    /// Fails if etcd or a file cannot be used, or if a private key cannot be decrypted.
    pub fn refresh(&self) -> Result<(), EtcdError> {
        self.documents.update(false)
    }

    /// Keeps the state directory current for a standby. `refreshed` is called after each update.
    ///
    /// # Errors
    /// Fails if no thread can be started.
    pub fn follow(&self, refreshed: impl FnMut() + Send + 'static) -> Result<Sharing, EtcdError> {
        self.documents.follow(refreshed)
    }

    /// Updates the state directory for a command that changes documents, such as `token add`, and
    /// passes its changes to the leader.
    ///
    /// # Errors
    /// Fails like [`Self::refresh`].
    pub fn edit(&self) -> Result<Sharing, EtcdError> {
        self.documents.edit()
    }

    pub(crate) fn lead(&self, lead: &Leadership, journal: &Journal) -> Result<Sharing, EtcdError> {
        self.documents.lead(lead, journal)
    }
}
