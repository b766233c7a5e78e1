//! Builds the create requests for a node's container and its helper containers.
//!
//! A container gets the environment that its spec declares, its identity (`LEVELHEAD_RUN`, `_SLOT`,
//! `_ATTEMPT`, `_ORDINAL`), `PORT` if it has exactly one port, and nothing from the driver's
//! environment. The spec's command replaces the image's `ENTRYPOINT` and `CMD`, or only `CMD` with
//! the option `entrypoint`. Without a command, both are used. No shell is involved.

use std::collections::{BTreeMap, HashMap};

use bollard::models::{
    ContainerCreateBody, DeviceRequest, EndpointSettings, HostConfig, NetworkingConfig,
    PortBinding, RestartPolicy, RestartPolicyNameEnum,
};
use reconciler_core::{
    desired::{DesiredNodeShape, HookPoint, JoinMode, StopSignal, StopTarget},
    id::IdempotencyKey,
};

use super::{
    container_spec::ContainerSpec,
    labels,
    labels::{Labels, Role},
    mounts,
};
use crate::{
    provider::{
        common::template::{DATA_VAR, Values, mount_paths},
        docker::{bootstrap::agent, data::NodeData, error::Problem, volume},
    },
    secret::Missing,
};

/// The length limit of a host name.
const HOSTNAME_MAX: usize = 63;
/// The engine's built-in networks, which do not support aliases.
const BUILT_IN_NETWORKS: [&str; 4] = ["bridge", "default", "host", "none"];

/// Makes the engine's init process (tini) forward signals to the command's process group.
const SIGNAL_GROUP: &str = "TINI_KILL_PROCESS_GROUP=1";

/// The command of a helper container.
#[derive(Clone, Debug)]
pub(crate) struct HelperCommand<'a> {
    pub(crate) argv: &'a [String],
    pub(crate) hook: Option<(HookPoint, IdempotencyKey)>,
    /// The node's container, if it is running. The helper shares its network and PID namespaces.
    pub(crate) node: Option<&'a str>,
}

impl ContainerSpec<'_> {
    /// The node's container, labelled with the request's `key`.
    pub(crate) fn node(&self, key: IdempotencyKey) -> Result<ContainerCreateBody, Problem> {
        let mut labels = self.labels(Role::Node)?;
        labels.insert(labels::KEY.to_owned(), key.to_string());
        let mut body = self.base(&self.request.spec.boot.command, labels, None)?;
        self.apply_settings(&mut body);
        if self.request.spec.join == JoinMode::Agent {
            agent::wrap_in_agent(self, &mut body)?;
        }
        let slot = self.request.slot.to_string();
        let networks = &self.provider.options.networks;
        let network = networks.first().map(String::as_str);
        if network != Some("host") {
            body.hostname = (slot.len() <= HOSTNAME_MAX).then_some(slot);
            self.publish(&mut body);
        }
        body.networking_config = network.map(|name| NetworkingConfig {
            endpoints_config: Some(HashMap::from([(name.to_owned(), self.member_of(name))])),
        });
        if let Some(host) = &mut body.host_config {
            host.network_mode = network.map(ToOwned::to_owned);
        }
        Ok(body)
    }

    /// Applies the settings that concern the workload alone, and not hooks or verify commands.
    fn apply_settings(&self, body: &mut ContainerCreateBody) {
        if self.request.spec.join == JoinMode::Agent {
            // The agent stops on SIGTERM, and applies the settings to its workload itself.
            body.stop_signal = Some(StopSignal::TERM.to_string());
            return;
        }
        let settings = self.request.spec.settings();
        body.stop_signal = settings.stop_signal.map(|signal| signal.to_string());
        body.open_stdin = settings.open_stdin.then_some(true);
        if settings.stop_target == Some(StopTarget::Group) {
            body.env.get_or_insert_default().push(SIGNAL_GROUP.to_owned());
        }
    }

    /// A helper container for one verify command or hook.
    pub(crate) fn helper(&self, what: &HelperCommand<'_>) -> Result<ContainerCreateBody, Problem> {
        let role = if what.hook.is_some() { Role::Hook } else { Role::Verify };
        let mut labels = self.labels(role)?;
        if let Some((point, key)) = what.hook {
            labels.insert(labels::HOOK.to_owned(), point.as_str().to_owned());
            labels.insert(labels::KEY.to_owned(), key.to_string());
        }
        let mut body = self.base(what.argv, labels, what.hook.map(|(point, _)| point))?;
        let own = self.provider.options.networks.first();
        if let Some(host) = &mut body.host_config {
            let alone = own.is_some_and(|name| matches!(name.as_str(), "host" | "none"));
            let shared = what.node.map(|id| format!("container:{id}"));
            host.pid_mode.clone_from(&shared);
            host.network_mode = shared.filter(|_| !alone).or_else(|| own.cloned());
        }
        Ok(body)
    }

    fn labels(&self, role: Role) -> Result<Labels, Problem> {
        let (request, options) = (self.request, &self.provider.options);
        let mut labels: Labels = options.labels.clone().into_iter().collect();
        labels.extend(
            request.spec.declared_labels().map(|(key, value)| (key.clone(), value.clone())),
        );
        self.provider.fence.raise(&self.provider.env.state_dir, self.fence)?;
        labels.extend(labels::of_attempt(request, &self.provider.name, self.fence));
        let ports = serde_json::to_string(self.ports).map_err(|error| {
            Problem::Invalid(format!("cannot serialize the node's ports: {error}"))
        })?;
        labels.insert(labels::ROLE.to_owned(), role.as_str().to_owned());
        labels
            .insert(labels::IMAGE.to_owned(), request.spec.shape.image.clone().unwrap_or_default());
        labels.insert(labels::PORTS.to_owned(), ports);
        let data = self.data.and_then(|data| serde_json::to_string(data).ok());
        labels.extend(data.map(|data| (labels::DATA.to_owned(), data)));
        labels.insert(labels::MOUNTS.to_owned(), mounts::describe(options).join("\n"));
        if options.volumes.iter().any(|volume| !volume.keep) {
            labels.insert(labels::VOLUMES.to_owned(), "own".to_owned());
        }
        Ok(labels)
    }

    /// The settings that all containers of the attempt share.
    fn base(
        &self,
        argv: &[String],
        labels: Labels,
        hook: Option<HookPoint>,
    ) -> Result<ContainerCreateBody, Problem> {
        let (request, options) = (self.request, &self.provider.options);
        let inside = self.ports.iter().map(|(name, pair)| (name.clone(), pair.inside)).collect();
        let boot = &request.spec.boot;
        let values = Values::new(&request.slot, request.attempt.uuid, boot, &inside);
        let values = values.with_data(self.data.and_then(NodeData::dir));
        let secrets = self.provider.env.secrets.resolve(boot);
        let secrets = secrets.map_err(|missing| Problem::Secrets(Missing::summary(&missing)))?;
        let values = values.with_volumes(mount_paths(&request.spec)).with_secrets(secrets);
        let argv = argv.iter().map(|text| values.fill(text)).collect::<Result<Vec<_>, _>>()?;
        let is_node = labels.get(labels::ROLE).is_some_and(|role| role == Role::Node.as_str());
        if argv.first().map_or(!is_node, String::is_empty) {
            return Err(Problem::Invalid("the command is empty".to_owned()));
        }
        // The image's entrypoint applies to the workload, but not to helpers.
        let keep = options.entrypoint && is_node;
        let (entrypoint, cmd) = match argv.split_first() {
            Some((program, rest)) if !keep => (Some(vec![program.clone()]), Some(rest.to_vec())),
            Some(_) => (None, Some(argv)),
            None => (None, None),
        };
        let volumes = labels::of_attempt(request, &self.provider.name, self.fence);
        let mounts = mounts::mounts(options, request.attempt.uuid, &volumes, self.data);
        Ok(ContainerCreateBody {
            image: Some(self.image.to_owned()),
            entrypoint,
            cmd,
            env: Some(self.env(&values, &inside, hook)?),
            working_dir: boot.workdir.as_deref().map(|dir| values.workdir(dir)).transpose()?,
            user: request.spec.settings().user.or_else(|| options.user.clone()),
            labels: Some(labels),
            host_config: Some(HostConfig {
                // Levelhead supervises the node, and a restart by the engine would conflict with
                // that.
                restart_policy: Some(RestartPolicy {
                    name: Some(RestartPolicyNameEnum::NO),
                    maximum_retry_count: None,
                }),
                init: options.init.then_some(true),
                readonly_rootfs: Some(options.read_only),
                mounts: Some(volume::mount(self.provider, request, is_node, mounts)?),
                log_config: self.provider.log_limit.config(),
                ..resources(&request.spec.shape, options.gpu_driver.as_deref())
            }),
            ..ContainerCreateBody::default()
        })
    }

    fn env(
        &self,
        values: &Values<'_>,
        ports: &BTreeMap<String, u16>,
        hook: Option<HookPoint>,
    ) -> Result<Vec<String>, Problem> {
        let request = self.request;
        let boot = &request.spec.boot;
        let mut env = BTreeMap::new();
        let mut all = ports.values();
        if let (Some(port), None) = (all.next(), all.next()) {
            env.insert("PORT".to_owned(), port.to_string());
        }
        for (name, value) in &boot.env {
            if name.is_empty() || name.contains('=') {
                return Err(Problem::Invalid(format!(
                    "`{name}` is not a valid environment variable name"
                )));
            }
            env.insert(name.clone(), values.fill(value)?);
        }
        env.extend(
            values.secrets.iter().map(|(name, value)| (name.clone(), value.expose().to_owned())),
        );
        let identity = [
            ("LEVELHEAD_RUN", request.run.to_string()),
            ("LEVELHEAD_SLOT", request.slot.to_string()),
            ("LEVELHEAD_ATTEMPT", request.attempt.uuid.to_string()),
            ("LEVELHEAD_ORDINAL", request.attempt.ordinal.to_string()),
        ];
        env.extend(identity.map(|(name, value)| (name.to_owned(), value)));
        env.extend(values.data.clone().map(|dir| (DATA_VAR.to_owned(), dir)));
        env.extend(hook.map(|point| ("LEVELHEAD_HOOK".to_owned(), point.as_str().to_owned())));
        Ok(env.into_iter().map(|(name, value)| format!("{name}={value}")).collect())
    }

    fn publish(&self, body: &mut ContainerCreateBody) {
        let mut bindings: HashMap<String, Option<Vec<PortBinding>>> = HashMap::new();
        for pair in self.ports.values() {
            let of_port = bindings.entry(pair.key()).or_default().get_or_insert_default();
            of_port.push(pair.binding(self.provider.options.publish));
        }
        body.exposed_ports = Some(bindings.keys().cloned().collect());
        if let Some(host) = &mut body.host_config {
            host.port_bindings = Some(bindings);
        }
    }

    /// The node's aliases on a network: its slot name and its group name.
    pub(crate) fn member_of(&self, network: &str) -> EndpointSettings {
        let slot = &self.request.slot;
        let names = vec![slot.to_string(), slot.group.to_string()];
        let aliases = (!BUILT_IN_NETWORKS.contains(&network)).then_some(names);
        EndpointSettings { aliases, ..EndpointSettings::default() }
    }
}

fn resources(shape: &DesiredNodeShape, gpu_driver: Option<&str>) -> HostConfig {
    /// Nano-CPUs per milli-CPU.
    const NANOS: i64 = 1_000_000;
    const MIB: i64 = 1024 * 1024;
    let gpus = |count: u32| {
        vec![DeviceRequest {
            driver: gpu_driver.map(ToOwned::to_owned),
            count: Some(count.into()),
            capabilities: Some(vec![vec!["gpu".to_owned()]]),
            ..DeviceRequest::default()
        }]
    };
    let disk = |gib: u32| HashMap::from([("size".to_owned(), format!("{gib}G"))]);
    HostConfig {
        nano_cpus: shape.cpu_millis.map(|millis| i64::from(millis) * NANOS),
        memory: shape.memory_mib.map(|mib| i64::from(mib) * MIB),
        storage_opt: shape.disk_gib.map(disk),
        device_requests: shape.gpus.map(gpus),
        ..HostConfig::default()
    }
}
