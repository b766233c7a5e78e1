//! Builds Docker providers.

use std::{ffi::OsStr, sync::Arc};

use executor_docker_engine::{Engine, host::Host};
use executor_docker_storage::data::Store;
use executor_kit::options::reject_invalid;
use executor_plugin::{
    BoxFuture, BuildError, Capabilities, CompositeProvider, DataStore, OptionProblem,
    OutputRequest, OutputSink, Provider, ProviderEnv, ProviderFactory, ProviderOptions,
};
use reconciler_model::{
    desired::{NodeSpec, RunNodeGroupSpec},
    id::Uuid,
    observed::NodeOptions,
    redact::Redacted,
    tree::CollectTree as _,
};

use super::{
    config::{node_options, options, validate},
    context::DockerContext,
    logs,
    plugin::{DockerPlugin, capabilities},
};

/// Builds providers of kind `docker`.
#[derive(Clone, Copy, Debug, Default)]
pub struct DockerFactory;

impl ProviderFactory for DockerFactory {
    fn kind(&self) -> &'static str {
        "docker"
    }

    fn allows_unlimited_retries(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn version_2_defaults(&self) -> ProviderOptions {
        let defaults = [("pull", "missing"), ("list_interval", "5000ms")];
        defaults.into_iter().map(|(key, value)| (key.to_owned(), value.into())).collect_tree()
    }

    fn runs_containers(&self) -> bool {
        true
    }

    fn capabilities(&self, options: &ProviderOptions) -> Capabilities {
        capabilities(&options::read(options).0)
    }

    fn validate(&self, options: &ProviderOptions) -> Vec<OptionProblem> {
        options::read(options).1
    }

    fn misfits(
        &self,
        options: &ProviderOptions,
        group: &RunNodeGroupSpec,
        loopback: bool,
    ) -> Vec<OptionProblem> {
        self.validate_group(options, group, loopback)
    }

    fn validate_group(
        &self,
        options: &ProviderOptions,
        group: &RunNodeGroupSpec,
        loopback: bool,
    ) -> Vec<OptionProblem> {
        let (options, _) = options::read(options);
        let problems = [
            validate::agent(&options, group, loopback),
            validate::fixed_port(&options, group),
            validate::unreachable_probe(&options, group),
            validate::stop_target(&options, group),
            validate::program(&options, group),
            validate::container(&options, group),
        ];
        problems.into_iter().flatten().collect()
    }

    fn node_options(&self, options: &ProviderOptions, spec: &NodeSpec) -> NodeOptions {
        node_options::of(&options::read(options).0, spec)
    }

    fn address(&self, options: &ProviderOptions, env: &ProviderEnv) -> Option<String> {
        let resolved = options::read(options).0.engine_host(env);
        Some(resolved.map_or_else(|why| why, |(host, source)| format!("{host} ({source})")))
    }

    fn is_machine_local(&self, options: &ProviderOptions, env: &ProviderEnv) -> bool {
        let resolved = options::read(options).0.engine_host(env);
        matches!(resolved, Ok((Host::Unix(_), _)))
    }

    fn claims(&self, options: &ProviderOptions, group: &RunNodeGroupSpec) -> Vec<String> {
        validate::claims(&options::read(options).0, group)
    }

    fn fit_to_battery(&self, options: &mut ProviderOptions, once: &mut Vec<String>) {
        self.configure_for_conformance(options, once);
    }

    fn configure_for_conformance(&self, options: &mut ProviderOptions, once: &mut Vec<String>) {
        options.remove("entrypoint");
        // A hook shares the node's PID namespace but not its files. Through `/proc` it reaches a
        // world-writable directory of the node.
        *once = ["mkdir", "/proc/1/root/dev/shm/conformance-once"].map(String::from).to_vec();
    }

    fn output<'a>(
        &'a self,
        request: OutputRequest<'a>,
        sink: OutputSink<'a>,
    ) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async move {
            let provider = context(request.options, request.place);
            let provider = provider.map_err(|error| Redacted::new(&error.to_string()))?;
            logs::output(&provider, request, sink).await
        })
    }

    /// Only the engine knows whether the image has a `VOLUME`.
    fn keeps_data(&self, _group: &RunNodeGroupSpec) -> bool {
        true
    }

    fn limits_output(&self) -> bool {
        true
    }

    fn has_volumes(&self) -> bool {
        true
    }

    fn volume_store(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Option<executor_volume::VolumeStore>, BuildError> {
        Ok(Some(context(options, env)?.storage.volumes.store.clone()))
    }

    fn data_store(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
        run: Uuid,
    ) -> Result<Option<Box<dyn DataStore>>, BuildError> {
        Ok(Some(Box::new(Store { storage: context(options, env)?.storage, run })))
    }

    fn build(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError> {
        let plugin = Arc::new(DockerPlugin::new(context(options, env)?));
        Ok(Arc::new(CompositeProvider::new(Arc::clone(&plugin), plugin)))
    }
}

/// Builds the provider's state without contacting the engine.
fn context(options: &ProviderOptions, env: &ProviderEnv) -> Result<DockerContext, BuildError> {
    let options = reject_invalid(options::read(options))?;
    let (host, _) = options.engine_host(env).map_err(BuildError::Options)?;
    let engine = Engine::new(host);
    // The state directory is named after the provider. The name tells apart two providers of one
    // run on one engine.
    let name = env.state_dir.file_name().and_then(OsStr::to_str).unwrap_or_default();
    Ok(DockerContext::new(engine, options, name.to_owned(), env.clone()))
}
