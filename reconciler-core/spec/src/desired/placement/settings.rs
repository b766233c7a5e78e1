//! The declared providers and sites of a run, and the placement rules of its groups.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::fmt::Display;

use serde::{Deserialize, Serialize};

use super::{
    capacity::{Capacity, Resource},
    location::Location,
};
use crate::{
    desired::{NodeSpec, compact_serde::is_default},
    id::{GroupId, LogicalNodeId, ProviderName},
};

/// The labels of a provider or a site.
pub type Labels = BTreeMap<String, String>;

/// Everything that placement reads from a shape. A run without sites or rules has the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Placement {
    /// The providers that have sites, or that a group with rules uses.
    pub pools: BTreeMap<ProviderName, Pool>,
    /// The rules of the groups whose nodes are placed.
    pub groups: BTreeMap<GroupId, PlacementRules>,
    /// The sites that an operator has closed. They outlast edits of the file.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) marks: BTreeMap<ProviderName, BTreeMap<String, SiteMark>>,
    /// Where slots that were removed have left their data.
    #[serde(skip_serializing_if = "is_default")]
    #[doc(hidden)]
    pub homes: BTreeMap<LogicalNodeId, Location>,
}

/// A provider, as placement sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Pool {
    /// Its labels. Its sites inherit them.
    pub labels: Labels,
    /// The limit on all its nodes together.
    pub capacity: Option<Capacity>,
    /// Its sites by name. Empty if the provider chooses a machine itself.
    pub sites: BTreeMap<String, Site>,
}

/// A part of a provider that nodes are placed on, such as an SSH host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Site {
    /// Its labels.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: Labels,
    /// The limit on its nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub capacity: Option<Capacity>,
}

/// How an operator has closed a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum SiteMark {
    /// It gets no new nodes, except those whose data is there.
    Cordoned,
    /// It is cordoned, and its nodes without data move elsewhere.
    Draining,
    /// All its nodes move elsewhere, and leave their data behind.
    Abandoned,
}

impl SiteMark {
    /// The word for display.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Cordoned => "cordoned",
            Self::Draining => "drained",
            Self::Abandoned => "drained with its data abandoned",
        }
    }
}

/// Where the nodes of one group may go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct PlacementRules {
    /// The providers in the order in which they are filled.
    pub providers: Vec<ProviderName>,
    /// The labels that a location must have, each with its allowed values.
    pub require: BTreeMap<String, Vec<String>>,
    /// The labels over whose values the nodes are spread, most important first.
    pub spread: Vec<String>,
    /// The providers on which the group's slots have data that outlives a lease.
    pub data_on: BTreeSet<ProviderName>,
}

impl Placement {
    pub(crate) const NONE: Self = Self {
        pools: BTreeMap::new(),
        groups: BTreeMap::new(),
        marks: BTreeMap::new(),
        homes: BTreeMap::new(),
    };

    /// The providers for nodes of `group` with `spec`, in order. A group's list applies only while
    /// it contains the provider of the spec, which a migration or a rollback may change.
    pub fn providers_of<'a>(&'a self, group: &GroupId, spec: &'a NodeSpec) -> &'a [ProviderName] {
        let listed = self.groups.get(group).map(|rules| rules.providers.as_slice());
        let listed = listed.filter(|listed| listed.contains(&spec.provider));
        listed.unwrap_or(core::slice::from_ref(&spec.provider))
    }

    /// True if new nodes of `group` with `spec` are placed.
    pub fn places(&self, group: &GroupId, spec: &NodeSpec) -> bool {
        self.groups.contains_key(group)
            || self.pools.get(&spec.provider).is_some_and(|pool| !pool.sites.is_empty())
    }

    /// How an operator has closed the site at `location`, if at all.
    pub fn mark(&self, location: &Location) -> Option<SiteMark> {
        self.marks.get(&location.provider)?.get(location.site.as_ref()?).copied()
    }

    /// True if `location` is a declared site, or a provider without sites.
    pub fn declares(&self, location: &Location) -> bool {
        let has_sites = self.pools.get(&location.provider).is_some_and(|it| !it.sites.is_empty());
        self.site(location).is_some() || (location.site.is_none() && !has_sites)
    }

    /// The location of a lease at `provider` that names `site`, which counts only if there are sites.
    #[doc(hidden)]
    pub fn locate(&self, provider: &ProviderName, site: Option<&str>) -> Location {
        let has_sites = self.pools.get(provider).is_some_and(|pool| !pool.sites.is_empty());
        Location::new(provider.clone(), site.filter(|_| has_sites).map(Into::into))
    }

    /// The declared locations of `provider`.
    pub fn locations(&self, provider: &ProviderName) -> Vec<Location> {
        let sites = self.pools.get(provider).into_iter().flat_map(|pool| pool.sites.keys());
        let mut all: Vec<_> =
            sites.map(|site| Location::new(provider.clone(), Some(site.clone()))).collect();
        if all.is_empty() {
            all.push(Location::new(provider.clone(), None));
        }
        all
    }

    /// The value of a label at `location`. `provider` and `host` default to those names.
    pub fn label<'a>(&'a self, location: &'a Location, key: &str) -> Option<&'a str> {
        let of_site = self.site(location).and_then(|site| site.labels.get(key));
        let declared = of_site.or_else(|| self.pools.get(&location.provider)?.labels.get(key));
        declared.map(String::as_str).or_else(|| match key {
            "provider" => Some(location.provider.as_str()),
            "host" => location.site.as_deref(),
            _ => None,
        })
    }

    #[doc(hidden)]
    pub fn site(&self, location: &Location) -> Option<&Site> {
        self.pools.get(&location.provider)?.sites.get(location.site.as_ref()?)
    }

    /// The settings as keys and values, for plans.
    pub(crate) fn keys(&self) -> Vec<(String, String)> {
        let mut keys = Vec::new();
        for (name, pool) in &self.pools {
            let own = describe(&pool.labels, pool.capacity.as_ref());
            keys.extend(own.map(|(key, value)| (format!("provider.{name}.{key}"), value)));
            for (host, site) in &pool.sites {
                let own = describe(&site.labels, site.capacity.as_ref());
                keys.push((format!("provider.{name}.hosts.\"{host}\""), table(own)));
            }
        }
        for (name, marks) in &self.marks {
            let key = |(host, mark): (&String, &SiteMark)| {
                (format!("host {name}/{host}"), mark.as_str().to_string())
            };
            keys.extend(marks.iter().map(key));
        }
        for (name, PlacementRules { providers, require, spread, data_on: _ }) in &self.groups {
            let require = require.iter().map(|(key, values)| (key, list(values)));
            let set = [
                (providers.len() > 1).then(|| ("providers", list(providers))),
                (require.len() > 0).then(|| ("placement.require", table(require))),
                (!spread.is_empty()).then(|| ("placement.spread", list(spread))),
            ];
            let set = set.into_iter().flatten();
            keys.extend(set.map(|(key, value)| (format!("group.{name}.{key}"), value)));
        }
        keys
    }
}

fn describe(
    labels: &Labels,
    capacity: Option<&Capacity>,
) -> impl Iterator<Item = (&'static str, String)> {
    let labels = labels.iter().map(|(key, value)| (key, format!("\"{value}\"")));
    let amounts = |capacity: &Capacity| {
        let amounts = Resource::ALL.into_iter().map(|it| (it, capacity.get(it)));
        let declared = amounts.filter(|(it, n)| *n != Capacity::default().get(*it));
        ("capacity", table(declared.map(|(it, n)| (it.as_str(), it.text(n)))))
    };
    (labels.len() > 0).then(|| ("labels", table(labels))).into_iter().chain(capacity.map(amounts))
}

fn table(members: impl Iterator<Item = (impl Display, String)>) -> String {
    let members: Vec<_> = members.map(|(key, value)| format!("{key} = {value}")).collect();
    if members.is_empty() { "{}".into() } else { format!("{{ {} }}", members.join(", ")) }
}

fn list(items: &[impl Display]) -> String {
    let items: Vec<_> = items.iter().map(|item| format!("\"{item}\"")).collect();
    format!("[{}]", items.join(", "))
}
