//! The state of a run without a driver, checked against the providers that are cheap to ask.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use driver_controller::{
    Controller,
    backend::{ProviderGuards, Providers},
    options::Options,
    snapshot::published::Snapshot,
};
use driver_event_loop::{providers::build_provider, resources::defects};
use driver_planner::warnings::of_cluster;
use driver_protocol::DriftView;
use executor_plugin::ResourceDirectory;
use reconciler_core::{
    drift::DriftKind,
    effect::Inspection,
    fold::Fact,
    id::{LogicalNodeId, ProviderName},
    run_record::RunFact,
    tree::CollectTree as _,
};

use super::{offline::Offline, offline_inspect};

/// How long one provider may take before its remaining nodes are reported as stale.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The same for the checks of a cluster, which also ask its load balancer for a certificate.
const CLUSTER_TIMEOUT: Duration = INSPECT_TIMEOUT.saturating_mul(2);

/// A run without a driver, after inspecting the nodes that could be inspected.
#[derive(Debug)]
#[non_exhaustive]
pub struct Inspected {
    /// The journal's state, updated with the inspections.
    pub published: Snapshot,
    /// The slots whose lease was not inspected: only the journal says how they are.
    pub stale: BTreeSet<LogicalNodeId>,
}

impl Offline {
    /// Inspects the nodes of providers that are cheap to ask. Takes no lock and writes nothing.
    pub async fn inspect(&self, options: &Options) -> Inspected {
        self.inspect_nodes(options, false).await
    }

    /// Like [`Self::inspect`]. If `with_resources` is set, the same snapshot also has the result of
    /// [`Self::inspect_resources`].
    pub(super) async fn inspect_nodes(&self, options: &Options, with_resources: bool) -> Inspected {
        let leased = || self.records().iter().filter(|record| record.stage.lease().is_some());
        let mut unchecked: BTreeSet<_> = leased().map(|record| record.slot.clone()).collect_tree();
        let of_nodes: BTreeSet<_> = leased().map(|record| &record.spec.provider).collect_tree();
        let of_resources = self.resource_providers().filter(|_| with_resources);
        let (providers, mut state) = self.with_cheap(options, of_resources.chain(of_nodes.clone()));
        let mut warnings = BTreeMap::new();
        for (name, provider) in &providers {
            if !of_nodes.contains(name) {
                continue;
            }
            let inspect = async {
                let only = [(name.clone(), Arc::clone(provider))].into();
                let (open, listed) = offline_inspect::list(&mut state, options, &only).await;
                let is_open: BTreeSet<_> = open.iter().map(|(slot, _)| slot).collect_tree();
                for slot in listed.iter().filter(|slot| !is_open.contains(slot)) {
                    unchecked.remove(slot);
                }
                for (slot, attempt) in &open {
                    let record =
                        state.cluster().record(slot).and_then(|it| it.of_attempt(*attempt));
                    let Some(record) = record.cloned() else { continue };
                    let visibility = state.providers().visibility(state.cluster(), slot, *attempt);
                    let fact =
                        offline_inspect::inspect(provider.as_ref(), options, record, visibility)
                            .await;
                    if !matches!(fact, Fact::Looked { look: Inspection::Unknown { .. }, .. }) {
                        unchecked.remove(slot);
                    }
                    state.fold(fact, (options.clock)());
                }
                warnings
                    .extend(provider.warnings(options.uuid).await.map(|all| (name.clone(), all)));
            };
            tokio::time::timeout(INSPECT_TIMEOUT, inspect).await.unwrap_or_default();
        }

        let mut cluster_warnings = Vec::new();
        if with_resources {
            let directory = inspect_resources(&mut state, options, &providers).await;
            cluster_warnings = inspect_clusters(&mut state, &providers, &directory).await;

            let shape = Arc::clone(state.shape());
            let asked =
                tokio::time::timeout(INSPECT_TIMEOUT, driver_gateway::inspect(&shape, &providers));
            for (machine, fact) in asked.await.unwrap_or_default() {
                state.fold_gateway(&machine, fact);
            }
        }
        let published = self.publish(state, (options.clock)());
        Inspected {
            published: Snapshot { warnings: Arc::new(warnings), cluster_warnings, ..published },
            stale: unchecked,
        }
    }

    /// Returns the journal's state after inspecting the services, and the volumes and networks of
    /// providers that are cheap to ask. Takes no lock and writes nothing.
    pub async fn inspect_resources(&self, options: &Options) -> Snapshot {
        let (providers, mut state) = self.with_cheap(options, self.resource_providers());
        inspect_resources(&mut state, options, &providers).await;
        self.publish(state, (options.clock)())
    }

    fn resource_providers(&self) -> impl Iterator<Item = &ProviderName> {
        self.holdings().resources.iter().filter_map(|resource| resource.spec.provider())
    }

    /// The providers among `in_use` that can be built and are cheap to ask, and the controller.
    pub(super) fn with_cheap<'a>(
        &self,
        options: &Options,
        in_use: impl Iterator<Item = &'a ProviderName>,
    ) -> (Providers, Controller) {
        let providers = in_use.collect_tree::<BTreeSet<_>>().into_iter().filter_map(|name| {
            let provider =
                build_provider(options, name, options.all_providers().get(name)?).ok()?;
            provider.is_cheap_to_inspect().then(|| (name.clone(), provider))
        });
        let mut providers = providers.collect_tree();
        ProviderGuards::guard(options, &mut providers, self.holdings(), false);
        let state = self.controller(options, &providers, ProviderGuards::default(), false);
        (providers, state)
    }
}

/// Folds the inspections of resources, unless they take too long.
async fn inspect_resources(
    state: &mut Controller,
    options: &Options,
    providers: &Providers,
) -> ResourceDirectory {
    let directory = ResourceDirectory::default();
    let inspect = offline_inspect::inspect_resources(state, options, providers, &directory);
    tokio::time::timeout(INSPECT_TIMEOUT, inspect).await.unwrap_or_default();
    directory
}

/// Replaces the defects that the last driver has journaled by the present ones. Returns a warning if a
/// cluster does not tell, and those then stay.
async fn inspect_clusters(
    state: &mut Controller,
    providers: &Providers,
    directory: &ResourceDirectory,
) -> Vec<DriftView> {
    let mut clusters = providers.clone();
    clusters.retain(|_, provider| provider.abilities().services.is_some());
    if clusters.is_empty() || state.shape().origin().down {
        return Vec::new();
    }

    directory.set_shape(Arc::clone(state.shape()));
    let mut supports = state.cluster().run_record().supports.clone();
    supports.retain(|support| !defects::is_defect(support));

    for (name, cluster) in &clusters {
        let asked = tokio::time::timeout(CLUSTER_TIMEOUT, defects::of(cluster.as_ref())).await;
        let Ok(Some(found)) = asked else {
            let reason = "it is unknown whether its Services have endpoints";
            let cause = "a request that failed or was refused";
            return vec![of_cluster(name, DriftKind::PartlyObserved, reason, cause)];
        };
        supports.extend(found);
    }

    state.cluster.fold_run_record(RunFact::Supports(supports));
    Vec::new()
}
