//! The state that all calls of one provider share.

use std::{
    ffi::OsStr,
    fs::DirBuilder,
    os::unix::fs::DirBuilderExt as _,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use executor_kit::{
    fence_file::{FenceError, FenceFile},
    image_locks::Locks,
};
use executor_plugin::{Backend, BoxFuture, ProviderEnv, ResourceDirectory};
use reconciler_model::{
    desired::{ClusterShape, RunNodeGroupSpec},
    effect::{EffectFailure, FailureClass},
    id::{Fence, LogicalNodeId, ResourceId, Uuid},
};
use serde_json::{Value, json};

use super::{
    access::{forward::Forwards, usage::Meters},
    api::{
        cache::PodCache,
        client::{Api, PODS},
        connect::Target,
        error::{ApiError, definite},
        objects::{Meta, Object, Pod},
    },
    config::options::Options,
    names,
    resource::traffic::Traffic,
};
use crate::{
    resource::{defects::Defects, groups::Groups},
    set::repair::Sets,
};

/// The time after which a wait asks the server, in case the watch is down.
const RECHECK: Duration = Duration::from_secs(5);
/// The part of an effect's time that is kept for its report.
const MARGIN: Duration = Duration::from_secs(3);

pub(crate) struct Cluster {
    pub(super) api: Arc<Api>,
    pub(super) options: Options,
    pub(super) env: ProviderEnv,
    pub(super) resources: OnceLock<ResourceDirectory>,
    pub(super) cache: PodCache,
    pub(super) forwards: Forwards,
    pub(super) traffic: Traffic,
    pub(super) meters: Meters,
    pub(super) groups: Groups,
    pub(super) sets: Sets,
    pub(super) defects: Defects,
    pub(super) images: Locks,
    /// The provider's name, which tells apart two providers of a run in one namespace.
    pub(super) name: String,
    fence: FenceFile,
}

impl Cluster {
    pub(super) fn new(target: Target, options: Options, env: ProviderEnv) -> Self {
        let name = env.state_dir.file_name().and_then(OsStr::to_str).unwrap_or_default();
        Self {
            api: Arc::new(Api::new(target)),
            name: names::label(name),
            fence: FenceFile::open(&env.state_dir),
            images: Locks::new(&env.state_dir, options.lock_images),
            options,
            env,
            resources: OnceLock::new(),
            cache: PodCache::default(),
            forwards: Forwards::default(),
            traffic: Traffic::default(),
            meters: Meters::default(),
            groups: Groups::default(),
            sets: Sets::default(),
            defects: Defects::default(),
        }
    }

    /// The labels of everything that this provider creates for `run`.
    pub(super) fn labels(&self, run: Uuid) -> Value {
        json!({names::RUN: run, names::PROVIDER: self.name, "app.kubernetes.io/managed-by": "levelhead"})
    }

    pub(super) fn selector(&self, run: Uuid) -> String {
        format!("{}={run},{}={}", names::RUN, names::PROVIDER, self.name)
    }

    /// The desired shape, once a driver has given it.
    pub(super) fn shape(&self) -> Option<Arc<ClusterShape>> {
        self.resources.get()?.live_shape()
    }

    /// The group of `slot` in that shape.
    pub(super) fn group(&self, slot: &LogicalNodeId) -> Option<Arc<RunNodeGroupSpec>> {
        self.shape()?.group(&slot.group).cloned()
    }

    /// The groups of `shape` that may have nodes on this provider.
    pub(super) fn groups_of<'a>(
        &'a self,
        shape: &'a ClusterShape,
    ) -> impl Iterator<Item = &'a RunNodeGroupSpec> {
        shape.groups().map(AsRef::as_ref).filter(|group: &&RunNodeGroupSpec| {
            shape
                .placement()
                .providers_of(&group.group, &group.spec)
                .iter()
                .any(|name| names::label(name.as_str()) == self.name)
        })
    }

    /// The cache, whose watch starts at its first use.
    pub(super) fn pods(&self, run: Uuid) -> &PodCache {
        self.cache.start(&self.api, || self.selector(run));
        &self.cache
    }

    /// True if the driver reaches the ports of Pods through the API server.
    pub(super) fn forwards_ports(&self) -> bool {
        self.options.port_forward.unwrap_or(self.api.target.context.is_some())
    }

    /// Records the driver's fence, and refuses one that is older.
    pub(super) fn admit(&self, fence: Fence) -> Result<(), EffectFailure> {
        if !self.fence.is_open() {
            // Opening the file reports any failure.
            drop(DirBuilder::new().recursive(true).mode(0o700).create(&self.env.state_dir));
        }
        self.fence.admit(fence, true).map_err(|error| {
            let is_stale = matches!(error, FenceError::Stale(_));
            let class = if is_stale { FailureClass::Fenced } else { FailureClass::Unavailable };
            definite(class, &error.to_string())
        })
    }

    /// The name of the object that stands for a network.
    pub(super) fn object_of(&self, id: &ResourceId) -> Result<String, EffectFailure> {
        let record = self.resources.get().and_then(|all| all.get(id));
        let name = record.and_then(|record| record.handle.get("name").map(str::to_owned));
        name.ok_or_else(|| definite(FailureClass::Unavailable, &format!("{id} is not ready")))
    }

    /// Gives `check` each state of a Pod until it returns a value, or `until` has passed. `None` is
    /// the server's word that the Pod is gone.
    pub(super) async fn wait<T>(
        &self,
        run: Uuid,
        pod: &Meta,
        until: Instant,
        mut check: impl FnMut(Option<&Pod>) -> Option<T>,
    ) -> Option<T> {
        let mut slot = self.pods(run).slot(&pod.labels.slot);
        let (mut is_overdue, mut was_seen) = (false, false);
        loop {
            let cached = slot.borrow_and_update().find(&pod.uid);
            let is_deleted =
                slot.borrow().deleted.as_ref().is_some_and(|it| it.metadata.uid == pod.uid);
            let state = if is_overdue || (cached.is_none() && (was_seen || is_deleted)) {
                self.pod(pod).await.ok().map(|fresh| fresh.map(Arc::new))
            } else {
                cached.map(Some)
            };
            was_seen |= state.is_some();
            if let Some(value) = state.and_then(|state| check(state.as_deref())) {
                return Some(value);
            }
            let left = until.checked_duration_since(Instant::now())?;
            is_overdue = !matches!(
                tokio::time::timeout(left.min(RECHECK), slot.changed()).await,
                Ok(Ok(()))
            );
        }
    }

    /// Reads a Pod again. A later one of the same name does not count.
    pub(super) async fn pod(&self, pod: &Meta) -> Result<Option<Pod>, ApiError> {
        let found: Option<Pod> = self.api.get(PODS, &pod.name).await?;
        Ok(found.filter(|found| found.metadata.uid == pod.uid))
    }
}

/// The time at which an effect must stop waiting to report before `deadline`.
pub(super) fn in_time(deadline: Instant) -> Instant {
    let left = deadline.saturating_duration_since(Instant::now());
    deadline.checked_sub(MARGIN.min(left / 4)).unwrap_or(deadline)
}

impl Backend for Cluster {
    fn address(&self) -> String {
        self.api.target.to_string()
    }

    fn description(&self) -> String {
        self.api.target.to_string()
    }

    fn always_has_id(&self) -> bool {
        true
    }

    /// The UID of the namespace is unique to it and to its cluster, and a `Role` may read it.
    fn id(&self, _run: Uuid) -> BoxFuture<'_, Result<Option<String>, EffectFailure>> {
        Box::pin(async move {
            let namespace: Object = self.api.read(&self.api.path("")).await.map_err(|error| {
                let hint = format!(
                    "; if it was deleted with this run's nodes, run `levelhead provider confirm {} --force`",
                    self.env.state_dir.file_name().unwrap_or_default().display()
                );
                let hint = if error.has_code(404) { hint.as_str() } else { "" };
                definite(FailureClass::Unavailable, &format!("{error}{hint}"))
            })?;
            Ok(Some(namespace.metadata.uid))
        })
    }
}
