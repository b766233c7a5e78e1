//! Builds Kubernetes providers.

use std::sync::Arc;

use executor_kit::options::reject_invalid;
use executor_plugin::{
    BuildError, Capabilities, CompositeProvider, OptionProblem, Provider, ProviderEnv,
    ProviderFactory, ProviderOptions, platform::Platform,
};
use executor_volume::VolumeStore;
use reconciler_model::{
    desired::{JoinMode, NodeSpec, RunNodeGroupSpec},
    observed::NodeOptions,
};

use super::{
    api::connect::Target,
    config::{group, options},
    context::Cluster,
    plugin::{KubernetesPlugin, capabilities},
    resource::volume,
};

/// A start lasts until its Pod runs, and costs the API server almost nothing meanwhile.
const PARALLELISM: u32 = 256;

/// Builds providers of kind `kubernetes`.
#[derive(Clone, Copy, Debug, Default)]
pub struct KubernetesFactory;

impl ProviderFactory for KubernetesFactory {
    fn kind(&self) -> &'static str {
        "kubernetes"
    }

    fn capabilities(&self, options: &ProviderOptions) -> Capabilities {
        capabilities(&options::read(options).0)
    }

    fn validate(&self, options: &ProviderOptions) -> Vec<OptionProblem> {
        options::read(options).1
    }

    fn node_options(&self, options: &ProviderOptions, spec: &NodeSpec) -> NodeOptions {
        let options = options::read(options).0;
        let has_agent = spec.join == JoinMode::Agent;

        // Each start creates a new Pod.
        let mut found = NodeOptions::default();
        if has_agent {
            found.at_start("agent_path", options.agent_path.unwrap_or_default());
        }
        // A restart would gain nothing from its removal.
        if !spec.services_used().is_empty() && options.driver_address.is_some() {
            found.at_start("driver_address", serde_json::json!(options.driver_address));
        }
        // A set would pull the image without the new login when its Pod moves to another machine.
        found.at_start("pull_secrets", serde_json::json!(options.pull_secrets));
        if !spec.network_attachments().is_empty() {
            found.at_start("cluster_domain", options.cluster_domain);
        }
        found
    }

    fn duration_options(&self) -> &'static [&'static str] {
        &["list_interval", "schedule_timeout", "force_delete_after"]
    }

    fn loses_data_with_lease(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn default_parallelism(&self, _options: &ProviderOptions) -> Option<u32> {
        Some(PARALLELISM)
    }

    fn runs_containers(&self) -> bool {
        true
    }

    fn allows_unlimited_retries(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn limits_output(&self) -> bool {
        true
    }

    fn has_volumes(&self) -> bool {
        true
    }

    fn validate_group(
        &self,
        options: &ProviderOptions,
        group: &RunNodeGroupSpec,
        loopback: bool,
    ) -> Vec<OptionProblem> {
        group::problems(&options::read(options).0, &group.spec, loopback)
    }

    fn address(&self, options: &ProviderOptions, env: &ProviderEnv) -> Option<String> {
        let describe = |target: Target| match &target.context {
            Some(context) => format!("{target} (context {context})"),
            None => format!("{target} (service account)"),
        };
        Some(
            Target::choose(&options::read(options).0.cluster, &env.base_dir)
                .map_or_else(|why| why, describe),
        )
    }

    fn configure_for_conformance(&self, _options: &mut ProviderOptions, once: &mut Vec<String>) {
        // The containers of a Pod share this directory, but not their other files.
        *once = ["mkdir", "/dev/shm/conformance-once"].map(String::from).to_vec();
    }

    fn build(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError> {
        let plugin = Arc::new(KubernetesPlugin::new(cluster(options, env)?));
        Ok(Arc::new(CompositeProvider::new(Arc::clone(&plugin), plugin)))
    }

    fn is_platform(&self) -> bool {
        true
    }

    fn platform(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Box<dyn Platform>, BuildError> {
        Ok(Box::new(cluster(options, env)?))
    }

    fn volume_store(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Option<VolumeStore>, BuildError> {
        Ok(Some(volume::store(&Arc::new(cluster(options, env)?))))
    }
}

/// Builds the provider's state without contacting the cluster.
fn cluster(options: &ProviderOptions, env: &ProviderEnv) -> Result<Cluster, BuildError> {
    let options = reject_invalid(options::read(options))?;
    let target = Target::choose(&options.cluster, &env.base_dir).map_err(BuildError::Options)?;
    Ok(Cluster::new(target, options, env.clone()))
}
