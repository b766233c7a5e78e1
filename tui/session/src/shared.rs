//! The documents that the machines of a run in etcd share, as a verb uses them.

use std::{collections::BTreeMap, time::Duration};

use checkpoint::etcd::Cluster;
use driver_config::StoreKind;
use driver_controller::StartMode;
use driver_documents::Sharing;
use driver_event_loop::applied::Applied;
use driver_runtime::Shared;
use driver_sections::ProviderDecl;
use reconciler_core::id::ProviderName;

use super::context::Context;
use crate::output::exit::Failure;

impl Context {
    /// The documents of the run in `cluster`.
    pub fn shared(&self, cluster: &Cluster) -> Shared {
        Shared::new(cluster, &self.options(StartMode::Waiting, Duration::ZERO))
    }

    /// Lets a verb change documents, such as the tokens, for as long as it keeps the result.
    pub fn edit_shared(&self) -> Result<Option<Sharing>, Failure> {
        let cluster = if self.remote.is_none() { self.cluster()? } else { None };
        if let Some(failure) = &self.config.stale {
            return Err(failure.clone());
        }
        Ok(cluster.map(|cluster| self.shared(&cluster).edit()).transpose()?)
    }

    /// Keeps the documents current while a driver stands by, and notes whenever this machine's
    /// copy of the config file has the applied content.
    pub fn follow_shared(&self, cluster: &Cluster) -> Result<Sharing, Failure> {
        let (file, dir) = (self.file.clone(), self.paths.dir().to_owned());
        let (catalogue, inputs) = (self.catalogue.clone(), self.config.inputs.clone());
        let mut compared = None;
        let compare = move || {
            let (Some(applied), Ok(source)) = (Applied::read(&dir), driver_config::read(&file))
            else {
                return;
            };
            let pair = Some((applied.digest().to_owned(), source.digest.clone()));
            if std::mem::replace(&mut compared, pair) != compared
                && let Ok(resolved) = driver_config::resolve(&source, &inputs, &catalogue)
            {
                applied.has_reached(&dir, &resolved.loaded.digest);
            }
        };
        Ok(self.shared(cluster).follow(compare)?)
    }

    /// Updates the documents for a verb that works without a driver.
    pub(super) fn refresh_shared(&self) -> Result<(), Failure> {
        if !self.is_in_etcd() || self.config.stale.is_some() || self.is_driven()? {
            return Ok(());
        }
        // A verb that changes the run reports a wrong `[store]` itself.
        let Ok(Some(cluster)) = self.cluster() else { return Ok(()) };
        Ok(self.shared(&cluster).refresh()?)
    }

    /// The providers of the file. If this machine's copy may be older than the applied file, and is
    /// not being applied, they are those of the applied file.
    pub(super) fn providers(&self) -> BTreeMap<ProviderName, ProviderDecl> {
        let dir = self.paths.dir();
        let is_behind = |applied: &Applied| {
            let on_disk = driver_config::read(&self.file).ok().map(|source| source.digest);
            let is_current = on_disk.as_ref() == self.config.source.as_ref().map(|it| &it.digest);
            let is_up_to_date = is_current && applied.has_reached(dir, &self.loaded.digest);
            !is_up_to_date && !self.config.is_being_applied()
        };
        let applied = self.is_in_etcd().then(|| Applied::read(dir)).flatten().filter(is_behind);
        applied.map_or_else(|| self.loaded.providers.clone(), Applied::providers)
    }

    /// True if the file says that the journal is in etcd.
    pub fn is_in_etcd(&self) -> bool {
        self.config.resolved.as_ref().is_some_and(|file| file.store.kind == StoreKind::Etcd)
    }
}
