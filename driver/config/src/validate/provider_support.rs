//! Checks that providers support their groups as declared. Config files and live edits use the same
//! checks.

use std::{collections::BTreeMap, sync::Arc};

use driver_sections::{ProviderDecl, ProviderRegistry, provider::containers};
use driver_syntax::parse::version::FileVersion;
use executor_plugin::{OptionProblem, ProviderFactory};
use reconciler_core::{
    desired::{ClusterShape, JoinMode, Location, NodeSpec, RunNodeGroupSpec},
    id::{GroupId, PlanHash, ProviderName},
    observed::{ClusterState, NodeOptions, Prices},
    tree::CollectTree as _,
};

use crate::agent::AgentListenConfig;

/// The declared providers of a run, with their factories.
#[derive(Default)]
pub struct ProviderSupport {
    providers: BTreeMap<ProviderName, ProviderDecl>,
    registry: ProviderRegistry,
    is_for_driver: bool,
}

impl ProviderSupport {
    pub fn new(
        providers: &BTreeMap<ProviderName, ProviderDecl>,
        registry: &ProviderRegistry,
    ) -> Self {
        Self { providers: providers.clone(), registry: registry.clone(), is_for_driver: false }
    }

    /// Also reports the groups whose nodes this process could not start, or must not.
    #[must_use]
    pub fn for_driver(self) -> Self {
        Self { is_for_driver: true, ..self }
    }

    /// True if these providers are the ones that a file declares. The built-in one for containers
    /// may be among them even if the file does not use it.
    pub fn serves(&self, declared: &BTreeMap<ProviderName, ProviderDecl>) -> bool {
        let built_in =
            [FileVersion::V1, FileVersion::V2].map(|version| containers(version, &self.registry));
        let is_built_in =
            |name, decl| built_in.iter().flatten().any(|it| (&it.0, &it.1) == (name, decl));
        declared.iter().all(|(name, decl)| self.providers.get(name) == Some(decl))
            && self
                .providers
                .iter()
                .all(|(name, decl)| declared.contains_key(name) || is_built_in(name, decl))
    }

    /// Returns the digest of a provider's options, if it has any. File layout does not affect it.
    pub fn options_digest(&self, name: &ProviderName) -> Option<PlanHash> {
        let decl = self.providers.get(name).filter(|decl| !decl.options.is_empty())?;
        let options: serde_json::Value = decl.options.clone().into_iter().collect();
        Some(PlanHash::of(options.to_string().as_bytes()))
    }

    /// Returns, for each provider, whether it allows unlimited retries.
    pub fn unlimited_retries(&self) -> BTreeMap<ProviderName, bool> {
        let allows = |decl: &ProviderDecl| {
            let factory = self.registry.get(&decl.kind);
            factory.is_some_and(|factory| factory.allows_unlimited_retries(&decl.options))
        };
        self.providers.iter().map(|(name, decl)| (name.clone(), allows(decl))).collect_tree()
    }

    /// The providers that rent machines, and their highest price for each revision that `shape`
    /// declares or a node of `cluster` has.
    pub fn prices(&self, cluster: &ClusterState, shape: &ClusterShape) -> Prices {
        let mut prices = cluster.prices().clone();
        for (name, decl) in &self.providers {
            let factory = self.registry.get(&decl.kind);
            let Some(factory) = factory.filter(|it| it.rents_machines(&decl.options)) else {
                continue;
            };
            let records = cluster.groups().flat_map(|(_, group)| group.records());
            let attempts = records.flat_map(|record| record.attempts());
            let declared = shape.groups().map(|group| (group.revision, &group.spec));
            let specs: BTreeMap<_, _> =
                attempts.map(|one| (one.revision, &one.spec)).chain(declared).collect_tree();
            let highest = specs.into_iter().filter_map(|(revision, spec)| {
                Some((revision, factory.max_price(&decl.options, spec)?))
            });
            prices.providers.insert(name.clone(), highest.collect_tree());
        }
        prices
    }

    /// The options that shape a node of `spec`: those of its provider, and the address of `agents`.
    pub fn node_options(&self, spec: &NodeSpec, agents: Option<&AgentListenConfig>) -> NodeOptions {
        let Some(decl) = self.providers.get(&spec.provider) else { return NodeOptions::default() };
        let Some(factory) = self.registry.get(&decl.kind) else { return NodeOptions::default() };
        let mut found = factory.node_options(&decl.options, spec);

        // On an SSH host, an agent connects to a tunnel, which follows the listener.
        if let Some(agents) = agents
            && spec.join == JoinMode::Agent
            && !factory.runs_on_hosts(&decl.options)
        {
            let address = agents.address.clone().unwrap_or_else(|| agents.listen.to_string());
            // A container keeps its environment, but a process or a Pod gets a new one at each start.
            if spec.shape.image.is_some() && factory.runs_containers() && !factory.is_platform() {
                found.at_create("[agent]", address);
            } else {
                found.at_start("[agent]", address);
            }
        }
        found
    }

    /// The providers that serve domains themselves.
    pub fn clusters(&self) -> Vec<ProviderName> {
        self.of_kinds(|kind| kind.is_platform())
    }

    /// The providers whose nodes are containers if they have an image.
    pub fn with_containers(&self) -> Vec<ProviderName> {
        self.of_kinds(|kind| kind.runs_containers())
    }

    fn of_kinds(&self, is_wanted: impl Fn(&dyn ProviderFactory) -> bool) -> Vec<ProviderName> {
        let found = self.providers.iter().filter(|(_, decl)| {
            self.registry.get(&decl.kind).is_some_and(|kind| is_wanted(kind.as_ref()))
        });
        found.map(|(name, _)| name.clone()).collect()
    }

    /// The address of a provider's backend if that is not on this machine.
    pub(crate) fn remote_host(&self, name: &ProviderName) -> Option<&str> {
        let host = self.providers.get(name)?.options.get("host")?.as_str()?;
        (!host.starts_with("unix:")).then_some(host)
    }

    /// Returns true if the provider's nodes use the ports of this machine.
    pub fn is_local(&self, name: &ProviderName) -> bool {
        let uses_ssh = self.providers.get(name).is_some_and(|decl| {
            self.registry.get(&decl.kind).is_some_and(|it| it.runs_on_hosts(&decl.options))
        });
        !uses_ssh && self.remote_host(name).is_none()
    }

    /// Returns true if one machine can have nodes of both providers.
    pub fn may_share_host(&self, one: &ProviderName, other: &ProviderName) -> bool {
        let hosts = |name: &ProviderName| {
            let decl = self.providers.get(name)?;
            let factory = self.registry.get(&decl.kind)?;
            if factory.runs_on_hosts(&decl.options) {
                // Rented machines are not declared, and belong to no other provider.
                return Some(factory.sites(&decl.options).into_iter().map(|it| it.name).collect());
            }
            Some(vec![self.remote_host(name).unwrap_or_default().to_owned()])
        };
        let both = hosts(one).zip(hosts(other));
        both.is_none_or(|(ours, theirs): (Vec<_>, Vec<_>)| {
            ours.iter().any(|it| theirs.contains(it))
        })
    }

    /// Returns true if the nodes of `group` may have slot data.
    pub fn keeps_data(&self, group: &RunNodeGroupSpec) -> bool {
        let decl = self.providers.get(&group.spec.provider);
        let factory = decl.and_then(|decl| self.registry.get(&decl.kind));
        factory.is_some_and(|factory| factory.keeps_data(group))
    }

    /// The providers at which slot data is destroyed with the lease, and whether each runs containers.
    pub fn losing_data(&self) -> BTreeMap<ProviderName, bool> {
        let loses = |(name, decl): (&ProviderName, &ProviderDecl)| {
            let factory = self.registry.get(&decl.kind)?;
            factory
                .loses_data_with_lease(&decl.options)
                .then(|| (name.clone(), factory.runs_containers()))
        };
        self.providers.iter().filter_map(loses).collect_tree()
    }

    /// The mounts of `spec` that would expose keys on the hosts of a provider.
    pub fn exposures(&self, name: &ProviderName, spec: &NodeSpec) -> Vec<OptionProblem> {
        let on_hosts = self.providers.get(name).filter(|decl| {
            self.registry.get(&decl.kind).is_some_and(|kind| kind.runs_on_hosts(&decl.options))
        });
        on_hosts.map(|decl| super::host_mounts::exposures(&decl.options, spec)).unwrap_or_default()
    }

    /// Returns the problems that groups have on the other providers in their lists.
    pub fn overflow_problems<'s>(
        &self,
        shape: &'s ClusterShape,
        loopback: bool,
    ) -> Vec<(&'s RunNodeGroupSpec, OptionProblem)> {
        let mut found = Vec::new();
        for group in shape.groups().map(Arc::as_ref) {
            let listed = shape.placement().providers_of(&group.group, &group.spec);
            for name in listed.iter().filter(|name| **name != group.spec.provider) {
                let spec = Arc::new(group.spec.at(&Location::new(name.clone(), None)));
                let there = RunNodeGroupSpec { spec, ..group.clone() };
                found.extend(self.problems([&there], loopback).into_iter().map(|(_, problem)| {
                    let message = format!("on provider `{name}`, {}", problem.message);
                    (group, OptionProblem { message, ..problem })
                }));
            }
        }
        found
    }

    /// Returns the problems of each group, including conflicts with earlier groups. `loopback` is
    /// true if agents connect to a loopback address.
    pub fn problems<'g>(
        &self,
        groups: impl IntoIterator<Item = &'g RunNodeGroupSpec>,
        loopback: bool,
    ) -> Vec<(&'g RunNodeGroupSpec, OptionProblem)> {
        let mut claimed: BTreeMap<String, &GroupId> = BTreeMap::new();
        let mut found = Vec::new();
        for group in groups {
            let Some(decl) = self.providers.get(&group.spec.provider) else { continue };
            let Some(factory) = self.registry.get(&decl.kind) else { continue };
            let mut alone = factory.validate_group(&decl.options, group, loopback);
            if self.is_for_driver {
                alone.extend(factory.validate_for_driver(&decl.options, group));
                alone.extend(self.exposures(&group.spec.provider, &group.spec));
            }
            let claims = factory.claims(&decl.options, group).into_iter();
            let shared = claims.filter(|_| group.count > 0).filter_map(|claim| {
                let other = claimed.insert(claim.clone(), &group.group)?;
                Some(OptionProblem {
                    key: "count".to_owned(),
                    message: format!("it cannot share {claim} with group `{other}`"),
                    hint: Some("give each group its own, or set `count = 0` for one".to_owned()),
                })
            });
            found.extend(alone.into_iter().chain(shared).map(|problem| (group, problem)));
        }
        found
    }
}
