//! Builds the create requests for a node's container and its helper containers.
//!
//! A container gets the environment that its spec declares, its identity (`LEVELHEAD_RUN`, `_SLOT`,
//! `_ATTEMPT`, `_ORDINAL`), `PORT` if its only port has no number, and nothing from the driver's
//! environment. The spec's command replaces the image's `ENTRYPOINT` and `CMD`, or only `CMD` with
//! `entrypoint = true`. Without a command, both are used. No shell is involved.

use std::collections::{BTreeMap, HashMap};

use bollard::models::{
    ContainerCreateBody, DeviceRequest, HealthConfig, HostConfig, PortBinding, RestartPolicy,
    RestartPolicyNameEnum,
};
use executor_docker_engine::{
    container::{
        labels,
        labels::{Labels, Role},
        node_data::NodeData,
        port_pair::PortPair,
    },
    error::Problem,
};
use executor_docker_storage::volume;
use executor_kit::template::{DATA_VAR, Values, mount_paths};
use executor_secret::Missing;
use reconciler_model::{
    desired::{
        Entrypoint, HealthCheck, HookPoint, JoinMode, NodeSpec, Policy, StopSignal, StopTarget,
    },
    effect::NodeRequest,
    id::{Fence, IdempotencyKey},
    tree::CollectTree as _,
};

use super::{mounts, secret_files, settings};
use crate::{bootstrap::agent, context::DockerContext, network::Membership};

/// The length limit of a host name.
const HOSTNAME_MAX: usize = 63;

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
    /// The node's container, labelled with the request's `key`. `image_has_check` is true if its
    /// image has a `HEALTHCHECK`.
    pub(crate) fn node(
        &self,
        key: IdempotencyKey,
        image_has_check: bool,
    ) -> Result<ContainerCreateBody, Problem> {
        let own = self.request.spec.container();
        let mut labels = self.labels(Role::Node)?;
        labels.insert(labels::KEY.to_owned(), key.to_string());
        let files: Vec<_> = own.secret_files.keys().chain(own.configs.keys()).cloned().collect();
        labels.insert(labels::FILES.to_owned(), files.join("\n"));
        if let Some(check) = &own.healthcheck {
            let runs = if check.test.is_empty() { image_has_check } else { !check.is_off() };
            labels.insert(labels::HEALTH.to_owned(), runs.to_string());
        }
        // Compose looks for its own containers by further labels, so it leaves these alone.
        if let Some(project) = &own.compose_project {
            labels.entry(labels::COMPOSE_PROJECT.to_owned()).or_insert_with(|| project.clone());
            let group = self.request.slot.group.to_string();
            labels.entry(labels::COMPOSE_SERVICE.to_owned()).or_insert(group);
        }
        let mut body = self.base(&self.request.spec.boot.command, labels, None)?;
        self.apply_settings(&mut body);
        if self.request.spec.join == JoinMode::Agent {
            agent::wrap_in_agent(self, &mut body)?;
        }
        let networks = Membership::of(self.provider, self.request)?;
        if networks.first() != Some("host") && own.network_owner().is_none() {
            let slot = self.request.slot.to_string();
            body.hostname = (slot.len() <= HOSTNAME_MAX).then_some(slot);
            self.publish(&mut body);
        }
        networks.apply(&mut body);
        settings::apply_network(&own, &mut body);
        body.hostname = own.hostname.or(body.hostname);
        body.tty = own.tty.then_some(true);
        body.stop_timeout = self.stop_timeout();
        Ok(body)
    }

    /// The grace period in seconds for `docker stop` and the engine's shutdown, unless it is the
    /// default.
    fn stop_timeout(&self) -> Option<i64> {
        let grace = self.provider.resources.get()?.stop_grace(&self.request.slot.group)?;
        let seconds = i64::try_from(grace.get().div_ceil(1_000)).ok()?;
        (grace != Policy::default().stop_grace).then_some(seconds)
    }

    /// The platform to create containers for. Empty for the engine's own.
    pub(crate) fn platform(&self) -> String {
        let own = self.request.spec.container().platform;
        own.or_else(|| self.provider.options.platform.clone()).unwrap_or_default()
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
        // A read from a terminal waits either way, but only an open one can be attached to.
        body.open_stdin = (settings.open_stdin || self.request.spec.has_terminal()).then_some(true);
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
        let own = self.request.spec.container();
        let (networks, shared) =
            (self.helper_networks(what)?, what.node.map(|id| format!("container:{id}")));
        let host = body.host_config.get_or_insert_default();
        host.pid_mode.clone_from(&shared);
        if let Some(networks) = networks {
            host.network_mode = networks.first().map(ToOwned::to_owned);
            settings::apply_network(&own, &mut body);
        } else {
            host.network_mode = shared;
        }
        let off = HealthConfig { test: Some(vec![HealthCheck::OFF.into()]), ..Default::default() };
        body.healthcheck = own.healthcheck.map(|_| off);
        Ok(body)
    }

    /// The networks that a helper container joins, or `None` if it shares those of its node.
    pub(crate) fn helper_networks(
        &self,
        what: &HelperCommand<'_>,
    ) -> Result<Option<Membership>, Problem> {
        let networks = Membership::of(self.provider, self.request)?.anonymous();
        let is_alone = matches!(networks.first(), Some("host" | "none"));
        Ok((is_alone || what.node.is_none()).then_some(networks))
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
        let for_secrets = secret_files::volumes(options, &request.spec, self.data)?;
        if options.volumes.iter().chain(&for_secrets).any(|volume| !volume.keep) {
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
        let inside =
            self.ports.iter().map(|(name, pair)| (name.clone(), pair.inside)).collect_tree();
        let boot = &request.spec.boot;
        let values = Values::new(&request.slot, request.attempt.uuid, boot, &inside);
        let values = values.with_data(self.data.and_then(NodeData::dir));
        let secrets = self.provider.env.secrets.of(request.revision).resolve(boot);
        let secrets = secrets.map_err(|missing| Problem::Secrets(Missing::summary(&missing)))?;
        let revealed =
            |(key, text): (String, String)| (key, settings::with_secrets(&text, &secrets));
        let labels: Labels = labels.into_iter().map(revealed).collect();
        let log_config = settings::logging(
            self.provider.log_limit.config(),
            &request.spec.container(),
            &secrets,
        );
        let values = values.with_volumes(mount_paths(&request.spec)).with_secrets(secrets);
        let argv = argv.iter().map(|text| values.fill(text)).collect::<Result<Vec<_>, _>>()?;
        let is_node = labels.get(labels::ROLE).is_some_and(|role| role == Role::Node.as_str());
        if argv.first().map_or(!is_node, String::is_empty) {
            return Err(Problem::Invalid("the command is empty".to_owned()));
        }
        // Unknown placeholders stay, because these commands are often scripts with braces.
        let fill = |text: &str| values.fill(text).unwrap_or_else(|_unknown| text.to_owned());
        let own = request.spec.container();
        // An entrypoint applies to the workload, but not to helpers.
        let chosen = own.entrypoint.clone().or(options.entrypoint.then_some(Entrypoint::Image));
        let (entrypoint, cmd) = match (chosen.filter(|_| is_node), argv.split_first()) {
            (Some(Entrypoint::Command(words)), first) => {
                (Some(words.iter().map(|word| fill(word)).collect()), first.map(|_| argv.clone()))
            }
            (_, None) => (None, None),
            (Some(Entrypoint::Image), Some(_)) => (None, Some(argv)),
            (_, Some((program, rest))) => (Some(vec![program.clone()]), Some(rest.to_vec())),
        };
        let volumes = labels::of_attempt(request, &self.provider.name, self.fence);
        let for_secrets = secret_files::volumes(options, &request.spec, self.data)?;
        let mounts =
            mounts::mounts(options, &for_secrets, request.attempt.uuid, &volumes, self.data);
        let mut host = HostConfig {
            // Levelhead supervises the node, and a restart by the engine would conflict with that.
            restart_policy: Some(RestartPolicy {
                name: Some(RestartPolicyNameEnum::NO),
                maximum_retry_count: None,
            }),
            mounts: Some(volume::mount(&self.provider.storage, request, is_node, mounts)?),
            log_config,
            ..resources(&request.spec, options.gpu_driver.as_deref())
        };
        settings::apply_shared(self.provider, &own, request.spec.base_dir(), &mut host)?;
        Ok(ContainerCreateBody {
            image: Some(self.image.to_owned()),
            entrypoint,
            cmd,
            env: Some(self.env(&values, &inside, hook)?),
            working_dir: boot.workdir.as_deref().map(|dir| values.workdir(dir)).transpose()?,
            user: request.spec.settings().user.or_else(|| options.user.clone()),
            labels: Some(labels),
            healthcheck: own.healthcheck.and_then(|check| settings::health(&check, fill)),
            host_config: Some(host),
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
        let mut all = ports.iter();
        // A program with a numbered port already knows it, and its image may use `PORT` for another.
        if let (Some((name, port)), None) = (all.next(), all.next())
            && request.spec.port(name).port.is_none()
        {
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
        // The endpoint of a remote engine is its name, whatever it publishes on.
        if !bindings.is_empty() && self.provider.engine.host.is_here() {
            let publish = self.provider.options.publish.to_string();
            body.labels.get_or_insert_default().insert(labels::PUBLISH.to_owned(), publish);
        }
        body.exposed_ports = Some(bindings.keys().cloned().collect());
        if let Some(host) = &mut body.host_config {
            host.port_bindings = Some(bindings);
        }
    }
}

/// The `gpu_driver` of the Container Device Interface.
pub(super) const CDI: &str = "cdi";

fn resources(spec: &NodeSpec, gpu_driver: Option<&str>) -> HostConfig {
    /// Nano-CPUs per milli-CPU.
    const NANOS: i64 = 1_000_000;
    const MIB: i64 = 1024 * 1024;
    let shape = &spec.shape;
    let gpus = |count: u32| {
        // For a count, the engine gives every container the same devices.
        let mut ids: Vec<_> = spec.assigned_gpus().iter().map(u32::to_string).collect();
        if gpu_driver == Some(CDI) {
            // That driver takes only full names.
            if ids.is_empty() {
                ids = (0..count).map(|index| index.to_string()).collect();
            }
            ids = ids.iter().map(|id| format!("nvidia.com/gpu={id}")).collect();
        }
        vec![DeviceRequest {
            driver: gpu_driver.map(ToOwned::to_owned),
            count: ids.is_empty().then_some(count.into()),
            device_ids: (!ids.is_empty()).then_some(ids),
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

/// The settings that a node's container and its helper containers share.
pub(crate) struct ContainerSpec<'a> {
    pub(crate) provider: &'a DockerContext,
    pub(crate) request: &'a NodeRequest,
    pub(crate) fence: Fence,
    pub(crate) ports: &'a BTreeMap<String, PortPair>,
    /// The slot's volumes. `None` for the helpers of a node that release 0.1 created.
    pub(crate) data: Option<&'a NodeData>,
    /// The id of the image.
    pub(crate) image: &'a str,
}
