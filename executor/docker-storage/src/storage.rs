//! The state that all calls about the data of one provider share.

use std::sync::{Arc, OnceLock};

use executor_docker_engine::{Engine, fence_file::RecordedFence};
use executor_kit::volumes::Volumes;
use executor_plugin::{ProviderEnv, ResourceDirectory};
use executor_volume::VolumeStore;
use tokio::sync::Notify;

use crate::{data::Claims, volume::NamedVolumes};

/// The volumes and saved files of one Docker provider.
#[derive(Debug)]
pub struct Storage {
    pub engine: Arc<Engine>,
    /// The provider's name.
    pub name: String,
    pub env: ProviderEnv,
    pub defaults: NodeDefaults,
    pub data: Claims,
    pub volumes: Volumes,
    /// The run's resource records.
    pub resources: Arc<OnceLock<ResourceDirectory>>,
    /// Notified when the provider's warnings may have changed.
    pub warnings_stale: Arc<Notify>,
}

/// The options of the provider that affect the volumes of a slot.
#[derive(Debug)]
pub struct NodeDefaults {
    pub user: Option<String>,
    /// The paths at which every node has a volume or a bind mount.
    pub mounted_paths: Vec<String>,
}

impl Storage {
    pub fn new(
        engine: Arc<Engine>,
        name: String,
        env: ProviderEnv,
        defaults: NodeDefaults,
        fence: Arc<RecordedFence>,
    ) -> Self {
        let named = NamedVolumes::new(&engine, &env.state_dir, fence);
        Self {
            data: Claims::new(&env.state_dir),
            volumes: Volumes::new(VolumeStore::new(Arc::new(named), &env.state_dir)),
            resources: Arc::default(),
            warnings_stale: Arc::default(),
            engine,
            name,
            env,
            defaults,
        }
    }
}
