//! Everything besides the file's own text that decides what it declares.

use std::{collections::BTreeMap, fmt, path::PathBuf, sync::Arc};

use executor_secret::variables::{OwnedVariables, Variables};
use reconciler_core::{id::Uuid, release::EnvFiles, tree::CollectTree as _};

/// The overlays, env files and variables with which a config file is loaded.
#[derive(Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Inputs {
    /// Files that are merged over the config file, in order.
    pub overlays: Vec<PathBuf>,
    /// Env files that are read after those of `env_file`. A later file wins.
    pub env_files: Vec<PathBuf>,
    /// Values for `${NAME}`. They win over all env files.
    pub variables: BTreeMap<String, String>,
    /// The run's UUID, if the file does not declare one.
    pub uuid: Option<Uuid>,
    /// Replaces the env files that a checkout lacks, if the driver's server knows them.
    #[doc(hidden)]
    pub kept_env_files: EnvFiles,
    /// The variables of a run on a server, into which the env files are merged.
    #[doc(hidden)]
    pub owned: Option<Arc<OwnedVariables>>,
    /// True for `levelhead dev`, which has defaults of its own.
    #[doc(hidden)]
    pub is_development: bool,
}

impl Inputs {
    /// The variables of this process, with no overlays or env files.
    pub fn from_environment() -> Self {
        Self { variables: Variables::of_process().collect_tree(), ..Self::default() }
    }
}

/// Omits the values of variables, which may be credentials.
impl fmt::Debug for Inputs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inputs")
            .field("overlays", &self.overlays)
            .field("env_files", &self.env_files)
            .field("variables", &self.variables.keys())
            .field("uuid", &self.uuid)
            .finish_non_exhaustive()
    }
}
