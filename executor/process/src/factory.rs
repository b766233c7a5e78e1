//! Builds process providers.
//!
//! The options are `log_max_bytes`, the size at which a log file is rotated (default 10 MiB),
//! `gpus`, the devices that nodes may get, and `inherit_env`.

use std::{path::PathBuf, sync::Arc};

use executor_kit::options::{OptionReader, reject_invalid};
use executor_output::LOG_BYTES_DEFAULT;
use executor_plugin::{
    BuildError, Capabilities, DataStore, OptionProblem, Provider, ProviderEnv, ProviderFactory,
    ProviderOptions,
};
use executor_volume::VolumeStore;
use reconciler_model::{
    desired::{NodeSpec, RunNodeGroupSpec},
    id::{LogicalNodeId, Uuid},
    observed::NodeOptions,
};

use super::{
    data::Store, plugin::capabilities, provider::ProcessProvider, tree::Quota, volume::Directories,
};

/// Builds providers of kind `process`.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProcessFactory;

impl ProviderFactory for ProcessFactory {
    fn kind(&self) -> &'static str {
        "process"
    }

    fn is_machine_local(&self, _options: &ProviderOptions, _env: &ProviderEnv) -> bool {
        true
    }

    fn allows_unlimited_retries(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn capabilities(&self, _options: &ProviderOptions) -> Capabilities {
        capabilities()
    }

    fn validate(&self, options: &ProviderOptions) -> Vec<OptionProblem> {
        read(options).1
    }

    fn validate_group(
        &self,
        _options: &ProviderOptions,
        group: &RunNodeGroupSpec,
        _loopback: bool,
    ) -> Vec<OptionProblem> {
        let problem = |_| OptionProblem {
            key: "shape.disk".to_owned(),
            message: "the `process` provider does not support `disk`".to_owned(),
            hint: Some("remove `disk`, or choose a provider that supports it".to_owned()),
        };
        group.spec.shape.disk_gib.map(problem).into_iter().collect()
    }

    fn validate_for_driver(
        &self,
        _options: &ProviderOptions,
        group: &RunNodeGroupSpec,
    ) -> Vec<OptionProblem> {
        let shape = &group.spec.shape;
        let key = if shape.memory_mib.is_some() { "shape.memory" } else { "shape.cpus" };
        let hint = if executor_os::backend::is_posix() {
            "run the group in a container, or remove `memory` and `cpus`"
        } else {
            "run the driver as root, under `systemd-run --user --scope` or with \
                    `levelhead systemd install`; or remove `memory` and `cpus`"
        };
        let unenforced = Quota::find(shape).err().filter(|_| group.count > 0);
        let problem = |why| OptionProblem {
            key: key.to_owned(),
            message: format!("its limits cannot be enforced: {why}"),
            hint: Some(hint.to_owned()),
        };
        unenforced.map(problem).into_iter().collect()
    }

    fn node_options(&self, options: &ProviderOptions, _spec: &NodeSpec) -> NodeOptions {
        // The devices are a capacity, like a list of hosts.
        let Options { log_max_bytes, inherits_env, gpus: _ } = read(options).0;
        let mut found = NodeOptions::default();
        found.at_start("inherit_env", inherits_env);
        found.at_start("log_max_bytes", log_max_bytes);
        found
    }

    fn log_paths(&self, env: &ProviderEnv, slot: &LogicalNodeId) -> Vec<PathBuf> {
        ProcessProvider::log_paths(&env.state_dir, slot)
    }

    fn keeps_data(&self, group: &RunNodeGroupSpec) -> bool {
        group.spec.boot.workdir.is_none() || group.spec.boot.uses_data()
    }

    fn limits_output(&self) -> bool {
        true
    }

    fn has_volumes(&self) -> bool {
        true
    }

    fn volume_store(
        &self,
        _options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Option<VolumeStore>, BuildError> {
        Ok(Some(VolumeStore::within(Arc::new(Directories::new(env)), &env.state_dir)))
    }

    fn data_store(
        &self,
        _options: &ProviderOptions,
        env: &ProviderEnv,
        _run: Uuid,
    ) -> Result<Option<Box<dyn DataStore>>, BuildError> {
        Ok(Some(Box::new(Store(env.state_dir.clone()))))
    }

    fn build(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError> {
        let options = reject_invalid(read(options))?;
        Ok(Arc::new(ProcessProvider::with_options(env.clone(), options)))
    }
}

pub(crate) struct Options {
    pub(crate) log_max_bytes: u64,
    pub(crate) gpus: Option<Vec<u32>>,
    pub(crate) inherits_env: bool,
}

fn read(options: &ProviderOptions) -> (Options, Vec<OptionProblem>) {
    let mut reader = OptionReader::new(options);
    let found = Options {
        log_max_bytes: reader.log_max_bytes().unwrap_or(LOG_BYTES_DEFAULT),
        gpus: reader.gpus(),
        inherits_env: reader.flag("inherit_env"),
    };
    let mut problems = reader.finish(&["gpus", "inherit_env", "log_max_bytes"], |key| key);
    problems.sort_by(|a, b| a.key.cmp(&b.key));
    (found, problems)
}
