//! The settings that a driver reads only when it starts.

use std::{collections::BTreeMap, path::Path};

use driver_sections::ProviderDecl;
use reconciler_core::{
    desired::{ClusterShape, Retention, RunSettings},
    id::{ProviderName, RunName, Uuid},
};
use serde::{Deserialize, Serialize};

use super::{AgentListenConfig, Confirm, Inputs, Loaded, OnEdit, Resolved, StoreConfig};

/// Everything in a config file that a driver needs and the journal does not hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Startup {
    pub run: RunName,
    pub uuid: Uuid,
    /// True if the file declares no UUID.
    pub is_found_by_path: bool,
    pub providers: BTreeMap<ProviderName, ProviderDecl>,
    pub agents: AgentListenConfig,
    pub parallelism: u32,
    /// The limits for the driver's own logs are among these.
    pub retention: Retention,
    store: StoreConfig,
}

impl Startup {
    /// The settings of `file`, which was resolved with `inputs`.
    pub fn of(file: &Resolved, inputs: &Inputs) -> Self {
        let Loaded { shape, providers, agents, parallelism, .. } = &file.loaded;
        Self {
            run: shape.run.clone(),
            uuid: shape.uuid,
            is_found_by_path: inputs.uuid.is_some(),
            providers: providers.clone(),
            agents: agents.clone(),
            parallelism: *parallelism,
            retention: shape.run_settings().retention,
            store: file.store.clone(),
        }
    }

    /// Makes the store's files below the folder `from` those below `to`, on the driver's server.
    pub fn move_store_files(&mut self, from: &Path, to: &Path) {
        let store = &mut self.store;
        let client = store.client_certificate.iter_mut().flat_map(|(cert, key)| [cert, key]);
        for path in store.ca.iter_mut().chain(client) {
            if let Ok(within) = path.strip_prefix(from) {
                *path = to.join(within);
            }
        }
        to.clone_into(&mut store.base_dir);
    }

    /// A stand-in for the file at `path`, to start a driver with. It has no groups and no digest,
    /// and must not be applied.
    pub fn into_resolved(self, path: &Path) -> Resolved {
        let Self { run, uuid, providers, agents, parallelism, retention, store, .. } = self;
        let mut settings = RunSettings::default();
        settings.retention = retention;
        Resolved {
            loaded: Loaded {
                path: path.to_owned(),
                digest: String::new(),
                shape: ClusterShape::empty(run, uuid).with_run_settings(settings),
                providers,
                agents,
                confirm: Confirm::Manual,
                parallelism,
            },
            builds: BTreeMap::new(),
            watches: BTreeMap::new(),
            syncs: BTreeMap::new(),
            private_files: Vec::new(),
            driver: crate::driver_host::DriverHost::default(),
            variables: BTreeMap::new(),
            files: Vec::new(),
            has_confirm: true,
            on_edit: OnEdit::Merge,
            store,
            warnings: Vec::new(),
            hazards: Vec::new(),
            exposures: None,
        }
    }
}
