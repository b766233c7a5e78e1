//! What the parts of one docker provider share, and the few questions that all of them ask.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use bollard::models::{ContainerInspectResponse, ContainerSummary};
use reconciler_core::{
    desired::ProbeKind,
    id::{Fence, IdempotencyKey, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
};
use tokio::sync::Notify;

use super::{
    config::options::Options,
    data::Claims,
    engine::{Engine, exit_waiters::Wakes, list_waiters::Gathering},
    error::{EngineError, Problem},
    images::{Images, Pins},
    lease::{
        container_state::Run,
        created_cache::{Lone, Made},
        fence_file::KeptFence,
        labels,
        labels::{Labels, Mark},
        ports::{PortPair, Ports},
    },
    logs::LogLimit,
};
use crate::provider::common::fence_file::check_fence;
use crate::{
    plugin::{EffectContext, ProviderEnv},
    provider::common::mutex::locked,
};

/// How long a look may take; the dispatcher gives up on it a little later.
const LOOK: Duration = Duration::from_secs(25);

/// What the parts of a provider share.
#[derive(Debug)]
pub(crate) struct DockerContext {
    pub(super) engine: Engine,
    /// The id that the engine last reported, unless it is Podman.
    pub(super) last_engine_id: Mutex<String>,
    pub(super) options: Options,
    /// The provider's own name, which everything that it makes carries.
    pub(super) name: String,
    pub(super) place: ProviderEnv,
    pub(super) images: Images,
    pub(super) pins: Pins,
    /// Notified when the warnings may have changed.
    pub(super) warnings_stale: Arc<Notify>,
    pub(super) data: Claims,
    pub(super) fence: KeptFence,
    pub(super) log_limit: LogLimit,
    pub(super) lone: Lone,
    pub(super) ports: Ports,
    pub(super) wakes: Wakes,
    pub(super) gathering: Gathering,
    /// By attempt: which request started its workload last, and when the engine did so.
    begun: Mutex<BTreeMap<Uuid, (IdempotencyKey, String)>>,
    /// By container and kind: the command of a probe that was left behind because it took too long.
    pub(super) left_behind: Mutex<BTreeMap<(String, ProbeKind), String>>,
}

/// One container, as the engine shows it.
#[derive(Clone, Debug)]
pub(crate) struct Container {
    pub(super) id: String,
    pub(super) name: String,
    labels: Labels,
    pub(super) run: Run,
    pub(super) env: Vec<String>,
    pub(super) networks: Vec<String>,
}

/// One container of an attempt, as a listing shows it.
#[derive(Clone, Debug)]
pub(crate) struct Listed {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) created: i64,
    pub(super) labels: Labels,
    /// True if something runs in it, also while that is paused.
    pub(super) runs: bool,
    pub(super) paused: bool,
    /// True if the engine reports a state that is not understood, so something may run in it.
    pub(super) is_unclear: bool,
}

impl DockerContext {
    pub(super) fn new(engine: Engine, options: Options, name: String, place: ProviderEnv) -> Self {
        let images = Images::new(place.state_dir.clone(), &options);
        let (ports, wakes) = (Ports::default(), Wakes::default());
        Self {
            log_limit: LogLimit::new(options.log_max_bytes),
            data: Claims::new(&place.state_dir),
            engine,
            last_engine_id: Mutex::default(),
            options,
            name,
            place,
            images,
            pins: Pins::default(),
            warnings_stale: Arc::default(),
            fence: KeptFence::default(),
            ports,
            wakes,
            lone: Lone::default(),
            gathering: Gathering::default(),
            begun: Mutex::default(),
            left_behind: Mutex::default(),
        }
    }

    /// Until when a look may take.
    pub(super) fn soon() -> Instant {
        Instant::now() + LOOK
    }

    /// Looks at one container by its id or name; `None` if the engine says that there is none.
    pub(super) async fn inspect(
        &self,
        id: &str,
        limit: Instant,
    ) -> Result<Option<Container>, EngineError> {
        match self.engine.inspect_container(id, limit).await {
            Ok(found) => Container::of(found).map(Some),
            Err(error) if error.is_absence() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lists every container, also of what ended, that carries these labels. Malformed entries are left out.
    pub(super) async fn list<const N: usize>(
        &self,
        wanted: [(&str, String); N],
        limit: Instant,
    ) -> Result<Vec<Listed>, EngineError> {
        let all = self.summaries(wanted, limit).await?;
        Ok(all.into_iter().filter_map(|one| Listed::of(one).ok()).collect())
    }

    /// The same as the engine tells it.
    pub(super) async fn summaries<const N: usize>(
        &self,
        wanted: [(&str, String); N],
        limit: Instant,
    ) -> Result<Vec<ContainerSummary>, EngineError> {
        self.engine.list_containers(&serde_json::json!(labels::filter(wanted)), limit).await
    }

    /// What an attempt's container says of itself, if it is ours to touch.
    pub(super) fn owned(ctx: &EffectContext, container: &Container) -> Result<Mark, Problem> {
        let mark = container.mark_of(ctx.run, &ctx.slot, ctx.attempt.uuid)?;
        check_fence(ctx.fence, mark.fence)?;
        Ok(mark)
    }

    /// Where a node with these ports is reached.
    pub(super) fn endpoint(&self, ports: &BTreeMap<String, PortPair>) -> Endpoint {
        let outside = ports.iter().map(|(name, pair)| (name.clone(), pair.outside));
        Endpoint {
            host: self.engine.host.reached_at(self.options.publish).into(),
            ports: Arc::new(outside.collect()),
        }
    }

    /// Remembers what the request `key` started.
    pub(super) fn note_begun(&self, attempt: Uuid, key: IdempotencyKey, started: &str) {
        self.begun().insert(attempt, (key, started.to_owned()));
    }

    /// True if the request `key` is known to have started what was started then.
    pub(super) fn has_begun(&self, attempt: Uuid, key: IdempotencyKey, started: &str) -> bool {
        self.begun().get(&attempt).is_some_and(|(by, at)| *by == key && at == started)
    }

    /// Forgets what was known of an attempt that is gone.
    pub(super) fn forget(&self, attempt: Uuid) {
        self.begun().remove(&attempt);
    }

    fn begun(&self) -> MutexGuard<'_, BTreeMap<Uuid, (IdempotencyKey, String)>> {
        locked(&self.begun)
    }
}

/// The lease that a container is.
pub(super) fn lease(id: &str, fence: Fence, mounts: Option<String>) -> LeaseFacts {
    let facts = mounts.into_iter().map(|mounts| (ProviderMetadata::MOUNTS.to_owned(), mounts));
    LeaseFacts { id: LeaseId::new(id), fence, handle: ProviderMetadata::new(facts.collect()) }
}

impl Container {
    /// One that was just made; its environment and networks are not kept.
    pub(super) fn fresh(id: &str, Made { name, labels, .. }: Made) -> Self {
        let (env, networks) = (Vec::new(), Vec::new());
        Self { id: id.to_owned(), name, labels, run: Run::Never, env, networks }
    }

    fn of(found: ContainerInspectResponse) -> Result<Self, EngineError> {
        let run = Run::of(&found);
        let lacks = |what: &str| EngineError::Broken(format!("a container has no {what}"));
        let config = found.config.unwrap_or_default();
        let networks = found.network_settings.and_then(|settings| settings.networks);
        Ok(Self {
            id: found.id.ok_or_else(|| lacks("id"))?,
            name: plain_name(&found.name.unwrap_or_default()),
            labels: config.labels.unwrap_or_default(),
            run,
            env: config.env.unwrap_or_default(),
            networks: networks.unwrap_or_default().into_keys().collect(),
        })
    }

    /// What it says of itself, if it is of this attempt.
    pub(super) fn mark_of(
        &self,
        run: Uuid,
        slot: &LogicalNodeId,
        attempt: Uuid,
    ) -> Result<Mark, Problem> {
        let foreign = |why: String| Problem::Foreign { name: self.name.clone(), why };
        let mark = Mark::read(&self.labels).map_err(foreign)?;
        if mark.is_of(run, slot, attempt) {
            return Ok(mark);
        }
        Err(foreign(format!("it is of slot {} of run {}", mark.slot, mark.run)))
    }
}

impl Listed {
    /// One that is taken to run: an engine stops what has ended or is paused as well.
    pub(super) fn unseen(id: &str, Made { name, labels, .. }: Made) -> Self {
        Self {
            id: id.to_owned(),
            name,
            created: 0,
            labels,
            runs: true,
            paused: false,
            is_unclear: false,
        }
    }

    pub(super) fn of(found: ContainerSummary) -> Result<Self, EngineError> {
        use bollard::models::ContainerSummaryStateEnum as State;
        // Beside its own name it has one below each container that is linked to it.
        let mut names = found.names.into_iter().flatten();
        let name = names.find(|name| !plain_name(name).contains('/')).unwrap_or_default();
        let runs = matches!(
            found.state,
            Some(State::RUNNING | State::PAUSED | State::RESTARTING | State::STOPPING)
        );
        Ok(Self {
            id: found
                .id
                .ok_or_else(|| EngineError::Broken("a listed container has no id".to_owned()))?,
            name: plain_name(&name),
            created: found.created.unwrap_or(0),
            labels: found.labels.unwrap_or_default(),
            runs,
            paused: matches!(found.state, Some(State::PAUSED)),
            is_unclear: found.state.is_none(),
        })
    }

    /// True if it has the name that follows from its labels.
    pub(super) fn is_named_by_us(&self) -> bool {
        Mark::read(&self.labels).is_ok_and(|mark| mark.derives(&self.name))
    }

    pub(super) fn is(&self, role: labels::Role) -> bool {
        self.labels.get(labels::ROLE).is_some_and(|said| said == role.as_str())
    }
}

/// The engine writes a slash before names.
fn plain_name(name: &str) -> String {
    name.trim_start_matches('/').to_owned()
}
