//! The capabilities and limits of a run's providers. They are fixed while a driver runs.

use std::collections::BTreeMap;

use driver_backend::{
    backend::{ProviderGuards, Providers},
    clock::millis,
    options::Options,
};
use driver_config::{AgentListenConfig, ProviderSupport, delivered::SecretValues};
use executor_plugin::Capabilities;
use executor_secret::Secrets;
use reconciler_core::{
    id::{AttemptId, LogicalNodeId, PlanHash, ProviderName},
    limits,
    observed::{ClusterState, NodeOptionsTable, NodeRecord},
    time::Millis,
    tree::CollectTree as _,
};

use super::{
    capacity::{Declared, declared},
    setup_values::SetupValues,
};

/// The providers as the controller sees them. It never calls one.
pub struct ProviderInfo {
    capabilities: BTreeMap<ProviderName, Capabilities>,
    digests: BTreeMap<ProviderName, PlanHash>,
    backends: ProviderGuards,
    setup_values: SetupValues,
    declared: Declared,
    fit: ProviderSupport,
    agents: Option<AgentListenConfig>,
    /// See [`Options::standby`].
    standby: Option<ProviderName>,
    parallelism: u32,
    services_dir: Option<std::path::PathBuf>,
}

impl Default for ProviderInfo {
    fn default() -> Self {
        Self {
            capabilities: BTreeMap::new(),
            digests: BTreeMap::new(),
            backends: ProviderGuards::default(),
            setup_values: SetupValues::default(),
            declared: Declared::new(),
            fit: ProviderSupport::default(),
            agents: None,
            standby: None,
            parallelism: limits::PARALLELISM_DEFAULT,
            services_dir: None,
        }
    }
}

impl ProviderInfo {
    pub fn new(options: &Options, providers: &Providers, backends: ProviderGuards) -> Self {
        let fit = ProviderSupport::new(&options.all_providers(), &options.catalogue).for_driver();
        let digests = providers.iter().map(|(name, provider)| {
            let text = declared_text(name, provider.capabilities(), &fit);
            (name.clone(), PlanHash::of(text.as_bytes()))
        });
        let is_on_server = SecretValues::are_kept_in(&options.base_dir);
        let setup_values = SetupValues {
            file: (!is_on_server).then(|| options.paths.dir().join("setup-values.json")),
            secrets: options.secrets.clone(),
        };
        Self {
            digests: digests.collect_tree(),
            capabilities: providers
                .iter()
                .map(|(name, provider)| (name.clone(), provider.capabilities().clone()))
                .collect_tree(),
            backends,
            setup_values,
            declared: declared(&options.providers),
            agents: options.agents.clone(),
            fit,
            standby: options
                .standby()
                .map(|(name, _)| name)
                .filter(|name| providers.contains_key(name)),
            parallelism: options.parallelism,
            services_dir: Some(options.paths.services()),
        }
    }

    pub const fn capabilities(&self) -> &BTreeMap<ProviderName, Capabilities> {
        &self.capabilities
    }

    /// The digest of each provider's capabilities and options.
    pub const fn digests(&self) -> &BTreeMap<ProviderName, PlanHash> {
        &self.digests
    }

    /// The built-in provider that is not declared, and so is called only once the run uses it.
    pub const fn standby(&self) -> Option<&ProviderName> {
        self.standby.as_ref()
    }

    /// The guards that tie each provider to the backend of its leases.
    pub const fn backends(&self) -> &ProviderGuards {
        &self.backends
    }

    /// The directory of the run's proxies.
    pub(crate) fn services_dir(&self) -> Option<&std::path::Path> {
        self.services_dir.as_deref()
    }

    pub const fn secrets(&self) -> &Secrets {
        &self.setup_values.secrets
    }

    pub const fn setup_values(&self) -> &SetupValues {
        &self.setup_values
    }

    /// The capacities that the config file declares.
    pub const fn declared(&self) -> &Declared {
        &self.declared
    }

    /// Validates groups against their providers.
    pub const fn fit(&self) -> &ProviderSupport {
        &self.fit
    }

    /// The address on which this driver accepts agents, if it does.
    pub const fn agents(&self) -> Option<&AgentListenConfig> {
        self.agents.as_ref()
    }

    /// Makes sure that `cluster` knows the options of the attempts in `slots`, so that their next
    /// steps record them.
    pub fn cover_node_options<'a>(
        &self,
        cluster: &mut ClusterState,
        slots: impl Iterator<Item = &'a LogicalNodeId>,
    ) {
        let is_known = |one: &NodeRecord| {
            cluster.node_options().contains_key(&(one.spec.provider.clone(), one.revision))
        };
        let mut records = slots.filter_map(|slot| cluster.record(slot));
        if !records.all(|record| record.attempts().all(is_known)) {
            self.update_node_options(cluster);
        }
    }

    /// Tells `cluster` the options that each of its attempts would get now.
    pub fn update_node_options(&self, cluster: &mut ClusterState) {
        let mut table = NodeOptionsTable::new();
        let records = cluster.groups().flat_map(|(_, group)| group.records());
        for one in records.flat_map(|record| record.attempts()) {
            table.entry((one.spec.provider.clone(), one.revision)).or_insert_with_key(|key| {
                let known = cluster.node_options().get(key).cloned();
                known.unwrap_or_else(|| self.fit.node_options(&one.spec, self.agents()))
            });
        }
        cluster.set_node_options(table);
    }

    /// The maximum number of effects in flight.
    pub const fn parallelism(&self) -> u32 {
        self.parallelism
    }

    /// How long a new resource of `attempt` may be missing from its provider's responses.
    pub fn visibility(
        &self,
        cluster: &ClusterState,
        slot: &LogicalNodeId,
        attempt: AttemptId,
    ) -> Millis {
        let record = cluster.record(slot).and_then(|record| record.of_attempt(attempt));
        let capabilities = record.and_then(|record| self.capabilities.get(&record.spec.provider));
        capabilities.map_or(Millis::ZERO, |c| millis(c.visibility))
    }

    /// A text for each provider that covers its capabilities, options and backend. Plan hashes
    /// include it.
    pub(crate) fn provider_texts(&self) -> BTreeMap<ProviderName, String> {
        let text = |(name, capabilities): (&ProviderName, &Capabilities)| {
            let mut text = declared_text(name, capabilities, &self.fit);
            text.push_str(&self.backends.digest_text(name));
            (name.clone(), text)
        };
        self.capabilities
            .iter()
            .filter(|(name, _)| Some(*name) != self.standby())
            .map(text)
            .collect_tree()
    }

    /// The providers to query for warnings: those that run images or shipped code, and responded to their last
    /// listing.
    pub fn providers_with_warnings(&self, cluster: &ClusterState) -> Vec<ProviderName> {
        let responds = |name| {
            cluster.providers().get(name).map_or(Some(name) != self.standby(), |it| !it.is_blind())
        };
        let has_code = |name: &ProviderName| {
            let mut firsts = cluster.groups().filter_map(|(_, group)| group.records().next());
            firsts.any(|node| node.spec.provider == *name && node.spec.source().is_some())
        };
        let all = self
            .capabilities
            .iter()
            .filter(|(name, can)| (can.images || has_code(name)) && responds(*name));
        all.map(|(name, _)| name.clone()).collect()
    }
}

/// A text that covers the capabilities and the options of the provider `name`.
fn declared_text(
    name: &ProviderName,
    capabilities: &Capabilities,
    fit: &ProviderSupport,
) -> String {
    let mut text = capabilities.digest_text();
    text.extend(fit.options_digest(name).map(|digest| format!(" options={digest}")));
    text
}
