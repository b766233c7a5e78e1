//! Builds `exec` providers.

use std::sync::Arc;

use executor_kit::options::reject_invalid;
use executor_plugin::{
    BuildError, Capabilities, CompositeProvider, Fencing, OptionProblem, Provider, ProviderEnv,
    ProviderFactory, ProviderOptions,
};
use executor_remote::rented::{self, watchdog::STOP_AFTER};
use reconciler_model::{
    cost::Money,
    desired::{JoinMode, NodeSpec},
    observed::NodeOptions,
};

use super::{
    backend::Identity,
    fence::FenceLock,
    options::{self, Options},
    plugin::ExecPlugin,
    program::Program,
};

/// Builds providers of kind `exec`.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExecFactory;

impl ProviderFactory for ExecFactory {
    fn kind(&self) -> &'static str {
        "exec"
    }

    fn rents_machines(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn max_price(&self, options: &ProviderOptions, _spec: &NodeSpec) -> Option<Money> {
        options::read(options).0.max_price
    }

    fn capabilities(&self, options: &ProviderOptions) -> Capabilities {
        let options = options::read(options).0;
        let own = capabilities(&options);
        if options.ssh.is_some() { rented::capabilities(own) } else { own }
    }

    fn runs_on_hosts(&self, options: &ProviderOptions) -> bool {
        options::read(options).0.ssh.is_some()
    }

    fn loses_data_with_lease(&self, options: &ProviderOptions) -> bool {
        self.runs_on_hosts(options)
    }

    fn allows_unlimited_retries(&self, options: &ProviderOptions) -> bool {
        options::read(options).0.retry_forever
    }

    fn duration_options(&self) -> &'static [&'static str] {
        &["stop_after"]
    }

    fn version_2_defaults(&self) -> ProviderOptions {
        [("list_interval".to_owned(), "5000ms".into())].into()
    }

    fn validate(&self, options: &ProviderOptions) -> Vec<OptionProblem> {
        options::read(options).1
    }

    fn node_options(&self, options: &ProviderOptions, spec: &NodeSpec) -> NodeOptions {
        let Options { ssh, stop_after, agent, .. } = options::read(options).0;
        let mut found = NodeOptions::default();
        found.at_create("bootstrap", ssh.is_some());

        if let Some(ssh) = ssh {
            ssh.add_rented_node_options(&mut found);
            found.at_create("stop_after", stop_after.unwrap_or(STOP_AFTER).as_millis());
        } else if spec.join == JoinMode::Agent {
            found.at_start("agent", agent.unwrap_or_default());
        }
        found
    }

    fn build(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError> {
        let options = reject_invalid(options::read(options))?;
        let fences = FenceLock::open(&env.state_dir)
            .map_err(|source| BuildError::Place { path: env.state_dir.clone(), source })?;
        // The program starts in this directory, so a relative path to it would be resolved twice.
        let base_dir = std::path::absolute(&env.base_dir).unwrap_or_else(|_| env.base_dir.clone());
        let argv = options.program.resolved(&base_dir);
        let program = Program::new(argv, base_dir, &options.env, env.secrets.clone());
        let identity = Identity::new(options.program.words());
        let capabilities = capabilities(&options);
        let plugin = ExecPlugin::new(program, identity, fences, capabilities, options.timeout);
        let plugin = plugin.with_logs(options.logs).with_agent(options.agent);
        if let Some(ssh) = options.ssh {
            let plugin = Arc::new(plugin.only_renting(options.stop_after));
            return Ok(rented::bootstrapped(plugin, ssh, env));
        }
        let plugin = Arc::new(plugin);
        Ok(Arc::new(CompositeProvider::new(Arc::clone(&plugin), plugin)))
    }
}

/// The program receives the image and the resource requests, and rejects those that it cannot meet.
fn capabilities(options: &Options) -> Capabilities {
    Capabilities {
        kind: "exec",
        version: super::request::VERSION,
        fencing: Fencing::Enforced,
        visibility: options.visibility,
        listing_period: options.listing_period,
        rate: Some(options.rate),
        images: true,
        resources: true,
        hooks: options.hooks,
        probes: false,
        agents: options.agent.is_some(),
        secrets: options.secrets,
        mounts: Vec::new(),
    }
}
