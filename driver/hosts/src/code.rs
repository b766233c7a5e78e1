//! Finds the code that a driver lacks, as after a takeover or a restore, and fetches it from the hosts.

use std::{collections::BTreeSet, io, path::PathBuf, sync::Arc, time::Duration};

use driver_controller::backend::Providers;
use driver_event_loop::{EventLoop, context::Context};
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use executor_source::{Store, id_of, image};
use executor_util::{documents::Documents, task::spawn_blocking};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec, RunNodeGroupSpec},
    id::RevisionDigest,
    observed::conditions::ConditionFact,
    tree::CollectTree as _,
};

use crate::feature::Hosts;

const RETRY: Duration = Duration::from_secs(2);

/// The code on a driver's machine.
#[derive(Clone)]
pub struct Code {
    pub store: Store,
    /// The folder of the cluster file, which may have the `boot.files`.
    pub base_dir: PathBuf,
}

impl Code {
    /// True if the code of `spec` could not be sent to a host. It blocks.
    pub fn lacks(&self, spec: &NodeSpec) -> bool {
        self.store.provide(spec, &self.base_dir).is_err()
            || spec.unpushed_image().is_some_and(|name| !image::is_in_engine(name))
    }

    /// Fetches the missing snapshots of `shape`, also those for a rollback, as far as hosts have them.
    pub async fn fetch(&self, shape: &ClusterShape, providers: &Providers) {
        let ids: BTreeSet<String> =
            shape.needed_specs().filter_map(|spec| id_of(spec)).collect_tree();
        for id in ids.iter().filter(|id| !self.store.has_list(id)) {
            for sites in providers.values().filter_map(|provider| provider.sites()) {
                if sites.fetch_snapshot(shape.uuid, id).await {
                    tracing::info!("fetched snapshot {id:.12} from a host");
                    break;
                }
            }
        }
    }
}

/// The simulator has no snapshots, and does not call this.
pub fn register(event_loop: &mut EventLoop) {
    let cx = &mut event_loop.cx;
    // Until the check has ended, no node must be stopped for a successor.
    let store = Store::of(cx.paths.dir());
    let mut suspects = BTreeSet::new();
    for group in watched_groups(cx) {
        if id_of(&group.spec).is_some_and(|id| !store.has_list(&id))
            || group.spec.unpushed_image().is_some()
        {
            suspects.insert(group.revision);
        }
    }
    let lacks_snapshot = |spec: &Arc<NodeSpec>| id_of(spec).is_some_and(|id| !store.has_list(&id));
    if !suspects.is_empty() || cx.controller.shape().needed_specs().any(lacks_snapshot) {
        cx.controller.fold_condition(ConditionFact::MissingCode(suspects));
        event_loop.work.register::<FetchCode>();
    }
}

/// The groups whose code may be missing. With etcd, another driver may have deployed any of them.
/// Otherwise only a restored journal names unknown code, and only a snapshot cannot be made again.
fn watched_groups(cx: &Context) -> Vec<Arc<RunNodeGroupSpec>> {
    let shape = cx.controller.shape();
    let is_shared = Documents::of(cx.paths.dir()).is_shared();
    let is_sent_to_hosts = |group: &RunNodeGroupSpec| {
        let pool = shape.placement().pools.get(&group.spec.provider);
        group.spec.source().is_some() && pool.is_some_and(|pool| !pool.sites.is_empty())
    };
    shape.groups().filter(|group| is_shared || is_sent_to_hosts(group)).cloned().collect()
}

struct FetchCode;

impl Work<Context> for FetchCode {
    type Key = &'static str;
    type Item = ();
    /// The revisions that are still missing.
    type Output = BTreeSet<RevisionDigest>;
    type Error = io::Error;

    const NAME: &'static str = "fetch code";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(30));

    fn due(cx: &Context) -> Vec<Due<Self::Key, ()>> {
        // The code of earlier releases gets one try.
        if cx.features.get::<Hosts>().has_fetched_code
            && cx.controller.cluster().conditions().missing_code.is_empty()
        {
            return Vec::new();
        }
        vec![Due::now("snapshots", ())]
    }

    fn start(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        _: Permit,
    ) -> Option<Task<Self::Output, io::Error>> {
        let code =
            Code { store: Store::of(cx.paths.dir()), base_dir: cx.work.options.base_dir.clone() };
        let shape = Arc::clone(cx.controller.shape());
        let providers = cx.work.providers.clone();
        let groups = watched_groups(cx);
        Some(Box::pin(async move {
            code.fetch(&shape, &providers).await;
            let check = move || {
                let missing = groups.iter().filter(|group| code.lacks(&group.spec));
                missing.map(|group| group.revision).collect_tree()
            };
            Ok(spawn_blocking(check).await?)
        }))
    }

    fn fold(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        result: Result<Self::Output, Failure<io::Error>>,
    ) -> Duration {
        cx.features.get_mut::<Hosts>().has_fetched_code = true;
        if let Ok(missing) = result {
            cx.controller.fold_condition(ConditionFact::MissingCode(missing));
        }
        RETRY
    }

    fn delays_exit((): &()) -> bool {
        true
    }
}
