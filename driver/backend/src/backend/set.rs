//! The guards of all providers of a run, and the refusals that follow from them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use executor_plugin::Provider;
use futures_util::future::join_all;
use reconciler_core::{
    id::{ProviderName, Uuid},
    observed::{ClusterState, NodeRecord},
    redact::Redacted,
    resource::{ResourceRecord, ResourceState},
    tree::CollectTree as _,
};

use super::{
    binding::{Held, holdings},
    checks::Guarded,
    guard::{Guard, one_line},
    machine::Tie,
};
use crate::options::Options;

/// A request waits this long at most for the backends to identify themselves.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(3);
/// A new driver waits this long at most for its hosts. A slower host still refuses it.
const HOSTS_TIMEOUT: Duration = Duration::from_secs(10);

/// The journaled records of everything that a run's providers may hold.
#[derive(Clone, Copy)]
pub struct Holdings<'a> {
    pub nodes: &'a [NodeRecord],
    pub resources: &'a [ResourceRecord],
}

impl Holdings<'_> {
    /// True if a node or a resource may exist at `provider`.
    pub fn uses(self, provider: &ProviderName) -> bool {
        !held(provider, self.nodes.iter()).is_empty()
            || self.resources.iter().any(|record| holder(record) == Some(provider))
    }
}

/// The backends of a run's providers.
#[derive(Clone, Default)]
pub struct ProviderGuards {
    /// The providers that can point elsewhere.
    guards: BTreeMap<ProviderName, Arc<Guard>>,
    /// The generations of all other providers.
    fixed: BTreeMap<ProviderName, u64>,
    /// The providers with hosts, which another journal may hold.
    with_hosts: Providers,
    /// True if a reload was refused and is due again once the backends match.
    refused_reload: Arc<AtomicBool>,
}

impl ProviderGuards {
    /// Wraps each of `providers` that needs a guard. Unless `may_write`, nothing is stored.
    pub fn guard(
        options: &Options,
        providers: &mut BTreeMap<ProviderName, Arc<dyn Provider>>,
        records: Holdings<'_>,
        may_write: bool,
    ) -> Self {
        let mut backends = Self::default();
        for (name, provider) in providers {
            if provider.sites().is_some() {
                backends.with_hosts.insert(name.clone(), Arc::clone(provider));
            }
            let mut guard =
                guard_of(options, (name.clone(), Arc::clone(provider)), records, may_write);
            if may_write && guard.tie.is_none() {
                guard.tie = Tie::take(options, name);
            }
            if provider.backend().is_some() || guard.check().is_err() {
                let guard = Arc::new(guard);
                *provider = Arc::new(Guarded(Arc::clone(&guard)));
                backends.guards.insert(name.clone(), guard);
            } else if guard.binding().record.is_some() {
                // The name was used by another kind of provider, whose record must not apply to new
                // leases.
                let record = guard.bind().unwrap_or_else(|_| guard.binding().wanted_record());
                backends.fixed.insert(name.clone(), record.generation);
            }
        }
        backends
    }

    /// Tells the guard of `provider` which leases remain.
    pub fn sync(&self, provider: &ProviderName, cluster: &ClusterState) {
        if let Some(guard) = self.guards.get(provider) {
            let records = cluster.groups().flat_map(|(_, group)| group.records());
            let resources = resources_at(provider, cluster.resources().map(AsRef::as_ref));
            guard.binding().set_held(held(provider, records.map(AsRef::as_ref)), &resources);
        }
    }

    /// The providers whose nodes were last found on the machine of another driver.
    pub fn elsewhere(&self) -> BTreeSet<ProviderName> {
        let guards = self.guards.values().filter(|guard| guard.is_elsewhere());
        guards.map(|guard| guard.name.clone()).collect_tree()
    }

    fn sync_all(&self, cluster: &ClusterState) {
        self.guards.keys().for_each(|provider| self.sync(provider, cluster));
    }

    /// Refuses a change while a provider with leases points elsewhere, as far as that was last
    /// seen.
    pub fn check(&self, cluster: &ClusterState) -> Result<(), Refusal> {
        self.sync_all(cluster);
        self.refusal().map_or(Ok(()), Err)
    }

    /// Like `check`, for a reload. After a refusal, `reload_is_due` says when to retry.
    #[doc(hidden)]
    pub fn check_reload(&self, cluster: &ClusterState) -> Result<(), Refusal> {
        self.check(cluster).map_err(|refusal| {
            self.refused_reload.store(true, Ordering::Relaxed);
            Refusal { message: one_line(&refusal), ..refusal }
        })
    }

    /// The end of the message for a reload in which these providers changed. Empty unless one of
    /// them has leases.
    pub fn reload_hint<'a>(
        &self,
        mut changed: impl Iterator<Item = &'a ProviderName>,
        cluster: &ClusterState,
    ) -> String {
        self.sync_all(cluster);
        let name = changed.find(|name| self.in_use().any(|guard| guard.name == **name));
        name.map_or_else(String::new, |name| {
            format!(
                ". Provider `{name}` has leases and must keep its backend. If the change only \
                 names that backend \
                 differently, run `levelhead provider confirm {name}`"
            )
        })
    }

    /// True once after a refused reload, as soon as the backends match again.
    pub fn reload_is_due(&self) -> bool {
        let refused = &self.refused_reload;
        refused.load(Ordering::Relaxed)
            && self.refusal().is_none()
            && refused.swap(false, Ordering::Relaxed)
    }

    pub fn refusal(&self) -> Option<Refusal> {
        let moved = self.guards.values().find_map(|guard| guard.refusal(&guard.check().err()?));
        let mut with_hosts = self.with_hosts.iter();
        moved.or_else(|| with_hosts.find_map(|(name, it)| super::held::refusal(name, it.as_ref())))
    }

    /// Finds out who holds the hosts of each provider that has nothing in `records`.
    pub async fn ask_new_hosts(&self, run: Uuid, records: Holdings<'_>) {
        let new = self.with_hosts.iter().filter(|(name, _)| !records.uses(name));
        let all = join_all(new.map(|(_, provider)| provider.list_owned(run)));
        let _slow = tokio::time::timeout(HOSTS_TIMEOUT, all).await;
    }

    /// Drops the guards whose options still select the backend of their leases.
    pub fn keep_changed(&mut self) {
        self.guards.retain(|_, guard| guard.check().is_err());
    }

    /// True if a provider has leases on a backend that can be asked for its id.
    pub fn can_refresh(&self, cluster: &ClusterState) -> bool {
        self.sync_all(cluster);
        self.in_use().any(|guard| guard.has_id())
    }

    /// Finds out where the providers with leases point now. A slow one keeps its last state.
    pub async fn refresh(&self) {
        let now = Instant::now();
        let all = join_all(self.in_use().map(|guard| guard.refresh(now)));
        let _slow = tokio::time::timeout(REFRESH_TIMEOUT, all).await;
    }

    /// Checks that the provider of `resource` still points to the backend on which that was made.
    pub async fn admit_resource(&self, resource: &ResourceRecord) -> Result<(), Redacted> {
        let guard = resource.spec.provider().and_then(|provider| self.guards.get(provider));
        let Some(guard) = guard else { return Ok(()) };
        guard.refresh(Instant::now()).await;
        guard.check_handle(Some(&resource.handle))
    }

    fn in_use(&self) -> impl Iterator<Item = &Arc<Guard>> {
        self.guards.values().filter(|guard| guard.binding().is_in_use())
    }

    /// The provider generation and backend id, for the plan hash. Empty for a first generation
    /// without an id.
    pub fn digest_text(&self, provider: &ProviderName) -> String {
        let record = self.guards.get(provider).map(|guard| guard.binding().wanted_record());
        let fixed = (self.fixed.get(provider).copied().unwrap_or(1), None);
        match record.map_or(fixed, |record| (record.generation, record.backend.id)) {
            (1, None) => String::new(),
            (generation, None) => format!(" generation={generation}"),
            (generation, Some(id)) => format!(" generation={generation} backend={id}"),
        }
    }
}

pub(super) fn guard_of(
    options: &Options,
    provider: (ProviderName, Arc<dyn Provider>),
    records: Holdings<'_>,
    may_write: bool,
) -> Guard {
    let documents = options.documents();
    let held = held(&provider.0, records.nodes.iter());
    let resources = resources_at(&provider.0, records.resources.iter());
    let tie = Tie::foreign(options, &provider.0, records.uses(&provider.0));
    let mut guard = Guard::new(provider, options.uuid, documents, (held, &resources), may_write);
    guard.tie = tie;
    guard
}

/// The provider of a resource that was created, or may have been.
fn holder(record: &ResourceRecord) -> Option<&ProviderName> {
    let may_exist = record.state != ResourceState::Absent || record.pending.is_some();
    record.spec.provider().filter(|_| may_exist)
}

fn resources_at<'a>(
    provider: &ProviderName,
    records: impl Iterator<Item = &'a ResourceRecord>,
) -> Vec<&'a ResourceRecord> {
    records.filter(|record| holder(record) == Some(provider)).collect()
}

fn held<'a>(provider: &ProviderName, records: impl Iterator<Item = &'a NodeRecord>) -> Vec<Held> {
    let attempts = records.flat_map(NodeRecord::attempts);
    let owning = attempts.filter(|one| one.spec.provider == *provider && one.may_own());
    let held = |one: &NodeRecord| Held {
        slot: one.slot.clone(),
        attempt: one.attempt,
        lease: one.stage.lease().cloned(),
    };
    owning.map(held).collect()
}

/// Refuses a file in which a provider with leases or resources was removed or renamed.
pub fn check_declared(options: &Options, records: Holdings<'_>) -> Result<(), Refusal> {
    let owning = records.nodes.iter().flat_map(NodeRecord::attempts).filter(|one| one.may_own());
    let mut providers =
        owning.map(|one| &one.spec.provider).chain(records.resources.iter().filter_map(holder));
    let known = options.all_providers();
    let Some(name) = providers.find(|name| !known.contains_key(*name)) else {
        return Ok(());
    };
    let resources = resources_at(name, records.resources.iter());
    let until = match resources.iter().find(|record| record.holds_data()) {
        Some(volume) => format!("you have run `levelhead volume delete {}`", volume.id.name),
        None if resources.is_empty() => "its nodes are gone".to_owned(),
        None => "they are removed".to_owned(),
    };
    let ids = resources.iter().map(|record| record.id.to_string());
    let holdings = holdings(held(name, records.nodes.iter()).len(), ids);
    let message = format!("provider `{name}` is not declared, but it still has {holdings}");
    let hint = Some(format!("keep [provider.{name}] in the file until {until}"));
    Err(Refusal { hint, ..refuse(RefusalKind::Forbidden, message) })
}

/// The providers of a run, by name.
pub type Providers = BTreeMap<ProviderName, Arc<dyn Provider>>;
