//! Observes the providers without a driver, as a driver does when it starts.
//!
//! Providers are queried concurrently, each with its own limit, so that a slow one does not use up
//! the time of the others.

use std::collections::{BTreeMap, BTreeSet};

use driver_controller::{Controller, backend::Providers, clock::millis, options::Options};
use driver_event_loop::{
    inventory::{
        FIRST_ROUND_TIMEOUT, UNNEEDED_WAIT, collect::unconfirmed_workloads, is_remote_service,
    },
    resources::{handlers::Handlers, runner::needs_inspections},
};
use driver_protocol::Change;
use executor_plugin::{ImageRequest, ImageResponse, Provider, ResourceDirectory};
use futures_util::{
    StreamExt as _,
    future::join_all,
    stream::{self, FuturesUnordered, select_all},
};
use reconciler_core::{
    effect::Listing,
    fold::Fact,
    id::{AttemptId, LogicalNodeId, ProviderName},
    limits,
    observed::NodeRecord,
    resource::ResourceFact,
    time::Millis,
};
use tokio::time::{Instant, timeout_at};

/// The maximum number of concurrent inspections per provider. Each may start a process.
const INSPECTIONS_MAX: usize = 8;

/// Lists every provider, then inspects the resources, the attempts that the listings leave open,
/// and those that `more` names. With a `change`, it waits only briefly for services that this does not need.
pub(crate) async fn observe(
    state: &mut Controller,
    options: &Options,
    providers: &Providers,
    change: Option<&Change>,
    more: impl FnOnce(&Controller) -> Vec<(LogicalNodeId, AttemptId)>,
) {
    let (mut open, _) = list_for(state, options, providers, change).await;
    inspect_resources(state, options, providers, &ResourceDirectory::default()).await;
    // A driver inspects these before it acts. Otherwise the plan could differ from its steps.
    open.extend(state.cluster().missing());
    open.extend(more(state));
    let mut inspections: BTreeMap<ProviderName, Vec<_>> = BTreeMap::new();
    for (slot, attempt) in open {
        let record = state.cluster().record(&slot).and_then(|record| record.of_attempt(attempt));
        let Some(record) = record else { continue };
        let Some(provider) = providers.get(&record.spec.provider) else { continue };
        let visibility = state.providers().visibility(state.cluster(), &slot, attempt);
        let inspection = inspect(provider.as_ref(), options, record.clone(), visibility);
        inspections.entry(record.spec.provider.clone()).or_default().push(inspection);
    }
    let limited = inspections.into_values().map(|all| stream::iter(all).buffered(INSPECTIONS_MAX));
    let mut facts = select_all(limited);
    let folding = async {
        while let Some(fact) = facts.next().await {
            state.fold(fact, (options.clock)());
        }
    };
    let _the_rest_stays_unknown = tokio::time::timeout(FIRST_ROUND_TIMEOUT, folding).await;
}

/// Folds an inspection of each resource. The providers keep `directory`.
pub(crate) async fn inspect_resources(
    state: &mut Controller,
    options: &Options,
    providers: &Providers,
    directory: &ResourceDirectory,
) {
    directory.replace(state.cluster().resources().cloned());
    let (handlers, fence) = (Handlers::new(options, providers, directory), state.fence());
    let records: Vec<_> =
        state.cluster().resources().filter(|it| needs_inspections(it)).cloned().collect();
    let inspections = join_all(records.iter().map(|record| handlers.inspect(record, fence))).await;
    for (record, inspection) in records.iter().zip(inspections) {
        state.fold_resource(&record.id, ResourceFact::Inspected(inspection), (options.clock)());
    }
}

/// Folds a listing of each provider. Returns the attempts that they leave open, and the slots that
/// they show.
pub(crate) async fn list(
    state: &mut Controller,
    options: &Options,
    providers: &Providers,
) -> (BTreeSet<(LogicalNodeId, AttemptId)>, Vec<LogicalNodeId>) {
    list_for(state, options, providers, None).await
}

async fn list_for(
    state: &mut Controller,
    options: &Options,
    providers: &Providers,
    change: Option<&Change>,
) -> (BTreeSet<(LogicalNodeId, AttemptId)>, Vec<LogicalNodeId>) {
    let asked_at = (options.clock)();
    let unneeded_until = Instant::now() + UNNEEDED_WAIT;
    let mut listings = FuturesUnordered::new();
    for (name, provider) in providers {
        listings.push(async move { (name, provider, provider.list_owned(options.uuid).await) });
    }

    let mut pending = providers.clone();
    let (mut open, mut listed) = (BTreeSet::new(), Vec::new());
    loop {
        let next = if change.is_none_or(|change| needs_any(state, change, &pending)) {
            listings.next().await
        } else {
            timeout_at(unneeded_until, listings.next()).await.unwrap_or_default()
        };
        let Some((name, provider, listing)) = next else { break };
        pending.remove(name);

        let listing = options.secrets.listing(listing);
        if let Some(sites) = provider.sites() {
            let _not_journaled = state.fold_sites(name, sites.states(), (options.clock)());
        }
        open.extend(state.cluster().unconfirmed_by_listing(name, &listing));
        open.extend(unconfirmed_workloads(state.cluster(), &listing));
        if let Listing::Complete(owned) | Listing::Partial(owned, _) = &listing {
            listed.extend(owned.iter().map(|lease| lease.slot.clone()));
        }
        let grace = limits::ABSENCE_GRACE.max(millis(provider.capabilities().visibility));
        let (provider, fence) = (name.clone(), state.fence());
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence }, (options.clock)());
    }
    (open, listed)
}

/// True if the plan for `change` must wait for the listing of one of `providers`.
fn needs_any(state: &Controller, change: &Change, providers: &Providers) -> bool {
    if !providers.values().all(|provider| is_remote_service(provider.as_ref())) {
        return true;
    }
    state.state().providers_to_list(change).iter().any(|name| providers.contains_key(name))
}

/// Inspects the attempt of `record`.
pub(crate) async fn inspect(
    provider: &dyn Provider,
    options: &Options,
    record: NodeRecord,
    visibility: Millis,
) -> Fact {
    let (slot, attempt, idle) = (record.slot.clone(), record.attempt, record.idle_before());
    if let (None, Some(sites), Some(site)) =
        (record.stage.lease(), provider.sites(), record.spec.site())
    {
        sites.locate(attempt, site);
    }
    let asked_at = Instant::now();
    let look = provider.inspect(options.uuid, &slot, attempt, record.stage.lease()).await;
    let look = options.secrets.redact_inspection(&slot.group, look);
    driver_event_loop::fact_queue::with_age(
        Fact::Looked { slot, attempt, look, visibility, idle },
        Some(asked_at),
    )
}

/// Sends each of `requests` to its provider.
pub(crate) async fn images(
    providers: &Providers,
    requests: Vec<ImageRequest>,
) -> Vec<ImageResponse> {
    let mut found = Vec::new();
    for request in requests {
        found.push(match providers.get(&request.provider) {
            Some(provider) => provider.image(&request).await,
            None => Ok(None),
        });
    }
    found
}
