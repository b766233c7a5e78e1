//! Builds `vast` providers.

use std::{sync::Arc, time::Duration};

use executor_kit::options::reject_invalid;
use executor_plugin::{
    BuildError, Capabilities, OptionProblem, Provider, ProviderEnv, ProviderFactory,
    ProviderOptions,
};
use executor_remote::rented;
use reconciler_model::{
    cost::Money,
    desired::{NodeSpec, RunNodeGroupSpec},
    observed::NodeOptions,
};

use super::{
    api::Api,
    machines::Machines,
    options::{DURATIONS, Options},
    wanted::{Wanted, problem},
};

/// Creates wait for the rate limit while they are in flight, and must leave room for starts.
const PARALLELISM: u32 = 256;

/// Builds providers of kind `vast`.
#[derive(Clone, Copy, Debug, Default)]
pub struct VastFactory;

impl ProviderFactory for VastFactory {
    fn kind(&self) -> &'static str {
        "vast"
    }

    fn capabilities(&self, options: &ProviderOptions) -> Capabilities {
        rented::capabilities(Options::read(options).0.capabilities())
    }

    fn validate(&self, options: &ProviderOptions) -> Vec<OptionProblem> {
        Options::read(options).1
    }

    fn node_options(&self, options: &ProviderOptions, _spec: &NodeSpec) -> NodeOptions {
        let Options { ssh, stop_after, .. } = Options::read(options).0;
        let mut found = NodeOptions::default();
        ssh.add_rented_node_options(&mut found);
        // The machine's own watchdog has this limit, from the script that it was rented with.
        found.at_create("stop_after", stop_after.as_millis());
        found
    }

    fn duration_options(&self) -> &'static [&'static str] {
        &DURATIONS
    }

    fn default_parallelism(&self, _options: &ProviderOptions) -> Option<u32> {
        Some(PARALLELISM)
    }

    fn rents_machines(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn runs_on_hosts(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn max_price(&self, _options: &ProviderOptions, spec: &NodeSpec) -> Option<Money> {
        Wanted::read(spec).ok().map(|wanted| wanted.max_price)
    }

    fn boot_time(&self, options: &ProviderOptions) -> Option<Duration> {
        Some(Options::read(options).0.boot_timeout)
    }

    fn loses_data_with_lease(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn validate_group(
        &self,
        _options: &ProviderOptions,
        group: &RunNodeGroupSpec,
        _loopback: bool,
    ) -> Vec<OptionProblem> {
        let mut problems = Wanted::read(&group.spec).err().unwrap_or_default();
        if group.spec.boot.command.is_empty() {
            let hint =
                "set `boot.command`; Vast.ai replaces the image's ENTRYPOINT and CMD with sshd";
            problems.push(problem("provider", "a node on Vast.ai needs a command", hint));
        }
        problems
    }

    fn address(&self, options: &ProviderOptions, env: &ProviderEnv) -> Option<String> {
        api(&Options::read(options).0, env).ok().map(|api| api.url().to_owned())
    }

    fn keeps_private_key(&self) -> bool {
        true
    }

    fn build(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError> {
        let options = reject_invalid(Options::read(options))?;
        let (api, ssh) = (api(&options, env)?, options.ssh.clone());
        let machines = Machines::new(options, api, &env.state_dir);
        let ssh = ssh.with_default_identity(machines.login.identity());
        Ok(rented::bootstrapped(Arc::new(machines), ssh, env))
    }
}

fn api(options: &Options, env: &ProviderEnv) -> Result<Api, BuildError> {
    let invalid = || BuildError::Options("`url` or `api_key` is not valid".to_owned());
    let (url, key) = options.access.clone().ok_or_else(invalid)?;
    Ok(Api::new(url, key, env.secrets.clone()))
}
