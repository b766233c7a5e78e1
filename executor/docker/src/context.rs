//! The state that all calls of one Docker provider share.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, Mutex, MutexGuard, OnceLock},
    time::Instant,
};

use bollard::models::ContainerInspectResponse;
use executor_docker_engine::{
    Engine,
    container::{
        container_state::Run,
        labels::{Identity, Labels},
        listed::plain_name,
    },
    error::{EngineError, Problem},
    fence_file::RecordedFence,
};
use executor_docker_storage::{NodeDefaults, Storage};
use executor_kit::fence_file::check_fence;
use executor_plugin::{EffectContext, ProviderEnv, ResourceDirectory};
use executor_util::mutex::locked;
use reconciler_model::{
    desired::{PortSpec, ProbeKind},
    id::{IdempotencyKey, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    tree::CollectTree as _,
};

use super::{
    bootstrap::{health::HealthCache, terminal::Terminals},
    config::options::Options,
    engine::{exit_waiters::ExitWaiters, list_waiters::ListBatcher},
    images::{Images, Pins},
    lease::{
        created_cache::{CreatedCache, CreatedContainer},
        ports::Ports,
    },
    logs::LogLimit,
    network::{PinnedNames, of_host::HostNetwork},
};

/// The state of a Docker provider.
#[derive(Debug)]
pub(crate) struct DockerContext {
    pub(super) engine: Arc<Engine>,
    /// The id that the engine last reported, unless it is Podman.
    pub(super) last_engine_id: Mutex<String>,
    pub(super) options: Options,
    /// The provider's name, which labels everything that it creates.
    pub(super) name: String,
    pub(super) env: ProviderEnv,
    pub(super) images: Images,
    pub(super) pins: Pins,
    pub(super) storage: Arc<Storage>,
    /// The run's resource records, in which nodes find their networks.
    pub(super) resources: Arc<OnceLock<ResourceDirectory>>,
    pub(super) health: HealthCache,
    pub(super) terminals: Terminals,
    pub(super) pinned: PinnedNames,
    pub(super) host_network: HostNetwork,
    pub(super) fence: Arc<RecordedFence>,
    pub(super) log_limit: LogLimit,
    pub(super) created: CreatedCache,
    pub(super) ports: Ports,
    pub(super) exit_waiters: ExitWaiters,
    /// When this provider was made. It has not seen earlier exits.
    pub(super) watches_since: jiff::Timestamp,
    pub(super) list_batcher: ListBatcher,
    /// By attempt: the key of the request that last started its workload, and the start time.
    starts: Mutex<BTreeMap<Uuid, (IdempotencyKey, String)>>,
    /// By container and probe kind: the exec that timed out and may still be running.
    pub(super) timed_out_execs: Mutex<BTreeMap<(String, ProbeKind), String>>,
}

/// A container, as an inspection shows it.
#[derive(Clone, Debug)]
pub(crate) struct Container {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) labels: Labels,
    pub(super) run: Run,
    pub(super) env: Vec<String>,
    pub(super) networks: Vec<String>,
    /// True if it has a terminal, and the engine passes input to it.
    pub(super) takes_keys: bool,
}

impl DockerContext {
    pub(super) fn new(engine: Engine, options: Options, name: String, env: ProviderEnv) -> Self {
        let images = Images::new(&env.state_dir, &options);
        let (ports, exit_waiters) = (Ports::default(), ExitWaiters::default());
        let engine = Arc::new(engine);
        let fence = Arc::default();

        let volumes = options.volumes.iter().map(|volume| volume.path.clone());
        let binds = options.binds.iter().map(|bind| bind.path.clone());
        let defaults = NodeDefaults {
            user: options.user.clone(),
            mounted_paths: volumes.chain(binds).collect(),
        };
        let storage = Storage::new(
            Arc::clone(&engine),
            name.clone(),
            env.clone(),
            defaults,
            Arc::clone(&fence),
        );

        Self {
            resources: Arc::clone(&storage.resources),
            storage: Arc::new(storage),
            log_limit: LogLimit::new(options.log_max_bytes),
            engine,
            last_engine_id: Mutex::default(),
            options,
            name,
            env,
            images,
            pins: Pins::default(),
            health: HealthCache::default(),
            terminals: Terminals::default(),
            pinned: PinnedNames::default(),
            host_network: HostNetwork::default(),
            fence,
            ports,
            exit_waiters,
            watches_since: jiff::Timestamp::now(),
            created: CreatedCache::default(),
            list_batcher: ListBatcher::default(),
            starts: Mutex::default(),
            timed_out_execs: Mutex::default(),
        }
    }

    /// Inspects a container by id or name. `None` if the engine reports that it does not exist.
    pub(super) async fn inspect(
        &self,
        id: &str,
        limit: Instant,
    ) -> Result<Option<Container>, EngineError> {
        match self.engine.inspect_container(id, limit).await {
            Ok(found) => Ok(Some(crate::lease::interruptions::applied(self, found, limit).await?)),
            Err(error) if error.is_absence() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The identity of `container`. Fails if it belongs to another attempt or a newer driver.
    pub(super) fn owned(ctx: &EffectContext, container: &Container) -> Result<Identity, Problem> {
        let identity = container.identity_of(ctx.run, &ctx.slot, ctx.attempt.uuid)?;
        check_fence(ctx.fence, identity.fence)?;
        Ok(identity)
    }

    /// The endpoint of a node. Its container keeps the address that it was created with.
    pub(super) fn endpoint(&self, identity: &Identity) -> Endpoint {
        let ports = &identity.ports;
        let publish = identity.publish.unwrap_or(self.options.publish);
        let outside = ports.iter().map(|(name, pair)| (name.clone(), pair.outside));
        // An endpoint has one host, so a port on a single address decides it.
        let addresses = ports.values().filter(|pair| !pair.udp);
        let addresses = addresses.map(|pair| pair.address.unwrap_or(publish));
        let address = addresses.min_by_key(IpAddr::is_unspecified).unwrap_or(publish);
        let address = if address == PortSpec::EVERY_ADDRESS && address != publish {
            Ipv4Addr::UNSPECIFIED.into()
        } else {
            address
        };
        Endpoint {
            host: self.engine.host.reached_at(address).into(),
            ports: Arc::new(outside.collect_tree()),
        }
    }

    /// Records that the request `key` started the workload at the time `started`.
    pub(super) fn record_start(&self, attempt: Uuid, key: IdempotencyKey, started: &str) {
        self.starts().insert(attempt, (key, started.to_owned()));
    }

    /// True if the request `key` is known to have started the workload at that time.
    pub(super) fn has_started(&self, attempt: Uuid, key: IdempotencyKey, started: &str) -> bool {
        self.starts().get(&attempt).is_some_and(|(by, at)| *by == key && at == started)
    }

    /// Drops the state of a destroyed attempt.
    pub(super) fn forget(&self, attempt: Uuid) {
        self.starts().remove(&attempt);
    }

    fn starts(&self) -> MutexGuard<'_, BTreeMap<Uuid, (IdempotencyKey, String)>> {
        locked(&self.starts)
    }
}

/// The lease of the container `id`.
pub(super) fn lease(id: &str, identity: &Identity) -> LeaseFacts {
    let data = identity.data.as_ref().filter(|data| !data.is_empty());
    let facts = [
        (ProviderMetadata::SLOT_DATA, data.map(|_| "true".to_owned())),
        (ProviderMetadata::MOUNTS, identity.mounts.clone()),
        (ProviderMetadata::PUBLISHED, identity.published()),
        (ProviderMetadata::HEALTH_CHECKED, identity.is_checked.then(|| "true".to_owned())),
    ];
    let facts = facts.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
    let handle = ProviderMetadata::new(facts.collect_tree());
    LeaseFacts { id: LeaseId::new(id), fence: identity.fence, handle }
}

impl Container {
    /// A container that was just created. Its environment, networks and terminal are not cached.
    pub(super) fn fresh(id: &str, CreatedContainer { name, labels, .. }: CreatedContainer) -> Self {
        let (env, networks) = (Vec::new(), Vec::new());
        Self { id: id.to_owned(), name, labels, run: Run::Never, env, networks, takes_keys: false }
    }

    pub(super) fn of(found: ContainerInspectResponse) -> Result<Self, EngineError> {
        let run = Run::of(&found);
        let lacks = |what: &str| EngineError::BadResponse(format!("a container has no {what}"));
        let config = found.config.unwrap_or_default();
        let networks = found.network_settings.and_then(|settings| settings.networks);
        Ok(Self {
            id: found.id.ok_or_else(|| lacks("id"))?,
            name: plain_name(&found.name.unwrap_or_default()),
            labels: config.labels.unwrap_or_default(),
            run,
            env: config.env.unwrap_or_default(),
            networks: networks.unwrap_or_default().into_keys().collect(),
            takes_keys: config.tty == Some(true) && config.open_stdin == Some(true),
        })
    }

    /// The container's identity. Fails if it belongs to another attempt.
    pub(super) fn identity_of(
        &self,
        run: Uuid,
        slot: &LogicalNodeId,
        attempt: Uuid,
    ) -> Result<Identity, Problem> {
        let foreign = |why: String| Problem::Foreign { name: self.name.clone(), why };
        let identity = Identity::read(&self.labels).map_err(foreign)?;
        if identity.is_of(run, slot, attempt) {
            return Ok(identity);
        }
        Err(foreign(format!("it is labelled as slot {} of run {}", identity.slot, identity.run)))
    }
}
