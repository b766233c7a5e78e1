//! Builds `ssh` providers.

use std::sync::Arc;

use executor_host::{containers, processes};
use executor_kit::{image_locks::Locks, options::reject_invalid};
use executor_plugin::{
    BuildError, Capabilities, DataStore, OptionProblem, Provider, ProviderEnv, ProviderFactory,
    ProviderOptions, SiteDecl,
};
use executor_remote::RemoteProvider;
use executor_volume::VolumeStore;
use reconciler_model::{
    desired::{NodeSpec, RunNodeGroupSpec},
    id::Uuid,
    observed::NodeOptions,
};

use super::{
    hosts::Hosts,
    options::{self, Options, SCRATCH},
    provider::SshProvider,
    storage::Storage,
};

/// Concurrent effects for each host. They share one channel, so sshd's limits do not apply.
const EFFECTS_PER_HOST: u32 = 16;

/// Builds providers of kind `ssh`.
#[derive(Clone, Copy, Debug, Default)]
pub struct SshFactory;

fn capabilities(options: &Options) -> Capabilities {
    let capabilities = RemoteProvider::capabilities_of("ssh", containers().is_some());
    let listing_period = options.list_interval.unwrap_or(capabilities.listing_period);
    // Containers report their mounts, which are drift unless the provider declares the same.
    let docker = containers().zip(options.remote.docker.as_ref());
    let mounts = docker.map(|(factory, own)| factory.capabilities(own).mounts).unwrap_or_default();
    Capabilities { listing_period, mounts, ..capabilities }
}

fn hosts(options: &ProviderOptions, env: &ProviderEnv) -> Result<Hosts, BuildError> {
    Ok(Hosts::new(&reject_invalid(options::read(options))?, env))
}

impl ProviderFactory for SshFactory {
    fn kind(&self) -> &'static str {
        "ssh"
    }

    fn capabilities(&self, options: &ProviderOptions) -> Capabilities {
        capabilities(&options::read(options).0)
    }

    fn validate(&self, options: &ProviderOptions) -> Vec<OptionProblem> {
        let (options, mut problems) = options::read(options);
        let of_docker = containers().zip(options.remote.docker).map(|(it, own)| it.validate(&own));
        let nested = |it: OptionProblem| OptionProblem { key: format!("docker.{}", it.key), ..it };
        problems.extend(of_docker.into_iter().flatten().map(nested));
        problems
    }

    fn version_2_defaults(&self) -> ProviderOptions {
        [("list_interval".to_owned(), "5000ms".into())].into()
    }

    fn default_parallelism(&self, options: &ProviderOptions) -> Option<u32> {
        let hosts = u32::try_from(options::read(options).0.hosts.len()).ok()?;
        Some(hosts.saturating_mul(EFFECTS_PER_HOST).clamp(32, 1_024))
    }

    fn sites(&self, options: &ProviderOptions) -> Vec<SiteDecl> {
        options::read(options).0.hosts.into_iter().map(|host| host.site).collect()
    }

    fn runs_containers(&self) -> bool {
        containers().is_some()
    }

    fn runs_on_hosts(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn allows_unlimited_retries(&self, _options: &ProviderOptions) -> bool {
        true
    }

    fn validate_group(
        &self,
        options: &ProviderOptions,
        group: &RunNodeGroupSpec,
        _loopback: bool,
    ) -> Vec<OptionProblem> {
        let shape = &group.spec.shape;
        if shape.image.is_some() {
            let docker = containers().zip(options::read(options).0.remote.docker);
            // Agents reach the driver through a tunnel, whatever its address.
            return docker
                .map(|(it, own)| it.validate_group(&own, group, false))
                .unwrap_or_default();
        }
        let problem = |key: &str| OptionProblem {
            key: format!("shape.{key}"),
            message: format!("a process on a host cannot be limited by `{key}`"),
            hint: Some(format!("remove `{key}`, or set `shape.image` to run a container")),
        };
        shape.disk_gib.map(|_| problem("disk")).into_iter().collect()
    }

    fn node_options(&self, options: &ProviderOptions, spec: &NodeSpec) -> NodeOptions {
        let Options { ssh, remote, .. } = options::read(options).0;
        let mut found = if spec.shape.image.is_none() {
            processes().node_options(&remote.process, spec)
        } else {
            let docker = containers().zip(remote.docker);
            docker.map(|(factory, own)| factory.node_options(&own, spec)).unwrap_or_default()
        };
        ssh.add_node_options(&mut found);
        found
    }

    fn address(&self, options: &ProviderOptions, _env: &ProviderEnv) -> Option<String> {
        let hosts = options::read(options).0.hosts;
        Some(hosts.iter().map(|host| host.target.to_string()).collect::<Vec<_>>().join(", "))
    }

    fn configure_for_conformance(&self, options: &mut ProviderOptions, once: &mut Vec<String>) {
        options.remove("docker.entrypoint");
        options.insert(SCRATCH.to_owned(), true.into());
        // A container's hook shares only the node's PID namespace, and has no data directory.
        let script = "mkdir \"${LEVELHEAD_DATA:-/proc/1/root/dev/shm}/conformance-once\"";
        *once = ["sh", "-c", script].map(String::from).to_vec();
    }

    fn keeps_data(&self, group: &RunNodeGroupSpec) -> bool {
        let spec = &group.spec;
        spec.shape.image.is_some() || spec.boot.workdir.is_none() || spec.boot.uses_data()
    }

    fn data_store(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
        run: Uuid,
    ) -> Result<Option<Box<dyn DataStore>>, BuildError> {
        let storage = Storage(hosts(options, env)?);
        Ok(Some(Box::new(storage.slot_data(run, options.contains_key(SCRATCH)))))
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
    ) -> Result<Option<VolumeStore>, BuildError> {
        Ok(Some(VolumeStore::remote(Arc::new(Storage(hosts(options, env)?)), &env.state_dir)))
    }

    fn build(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError> {
        let images = Locks::new(&env.state_dir, options::read(options).0.lock_images);
        Ok(Arc::new(SshProvider::new(
            hosts(options, env)?,
            self.capabilities(options),
            images,
            env,
        )))
    }
}
