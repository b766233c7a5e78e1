//! The location of an attempt, and how it is stored in the attempt's spec.
//!
//! A placed spec differs from its group's, and keeps the group's revision. Compare or digest only
//! [`NodeSpec::declared`].

use alloc::{
    borrow::ToOwned,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{desired::NodeSpec, id::ProviderName};

/// The provider in the group's spec. Every placed spec has this setting.
const FROM: &str = "placed.from";
/// The label of [`FROM`], for a direct lookup.
const FROM_LABEL: &str = "levelhead.boot.placed.from";
/// Marks an attempt that has no location yet.
const WAITS: &str = "placed.waits";
/// The value of [`WAITS`] if any location will do.
const ANYWHERE: &str = "anywhere";
/// The group's networks, while the attempt is on a provider that does not have them.
const NETWORKS: &str = "placed.networks";
/// The indices of the attempt's GPUs. An attempt without a location of its own can have them too.
const AVOIDED: &str = "avoided-machines";
const GPUS: &str = "placed.gpus";

/// A provider and, if it has sites, one of them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Location {
    /// The provider.
    pub provider: ProviderName,
    /// The site, such as an SSH host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
}

impl Location {
    /// Creates a location.
    pub const fn new(provider: ProviderName, site: Option<String>) -> Self {
        Self { provider, site }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.site {
            Some(site) => write!(f, "{}/{site}", self.provider),
            None => self.provider.fmt(f),
        }
    }
}

impl NodeSpec {
    /// True for the spec of an attempt that went through placement, even if it still waits.
    #[inline]
    pub fn is_placed(&self) -> bool {
        self.shape.labels.contains_key(FROM_LABEL)
    }

    /// True for an attempt that fits nowhere yet. It has not been sent to any provider.
    pub fn awaits_place(&self) -> bool {
        self.setting(WAITS).is_some()
    }

    /// Where the attempt is. For one that waits, this is where its data is, if it has any.
    pub fn location(&self) -> Option<Location> {
        let site = self.site().map(ToOwned::to_owned);
        (self.setting(WAITS) != Some(ANYWHERE)).then(|| Location::new(self.provider.clone(), site))
    }

    /// The spec of an attempt at `location`, from the spec of its group.
    #[must_use]
    pub fn at(&self, location: &Location) -> Self {
        let mut spec = self.clone().placed(location.provider.clone(), location.site.as_deref());
        spec.set_setting(FROM, Some(self.provider.to_string()));
        if location.provider != self.provider {
            spec.rename_settings("networks", NETWORKS);
        }
        spec
    }

    /// The spec of an attempt that waits for a location, or for the one that has its `data`.
    #[doc(hidden)]
    #[must_use]
    pub fn waiting(&self, data: Option<&Location>) -> Self {
        let mut spec = self.at(data.unwrap_or(&Location::new(self.provider.clone(), None)));
        spec.set_setting(WAITS, Some(data.map_or(ANYWHERE, |_| "for its data").to_owned()));
        spec
    }

    /// The indices of the GPUs that were assigned to this attempt.
    #[doc(hidden)]
    pub fn assigned_gpus(&self) -> Vec<u32> {
        let stored = self.shape.gpus.and_then(|_| self.setting(GPUS));
        stored.into_iter().flat_map(|text| text.split(',')).flat_map(str::parse).collect()
    }

    /// The spec of an attempt that has the GPUs `devices`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_gpus(mut self, devices: &[u32]) -> Self {
        let indices: Vec<_> = devices.iter().map(u32::to_string).collect();
        self.set_setting(GPUS, (!devices.is_empty()).then(|| indices.join(",")));
        self
    }

    /// Tells the provider of a request which machines it must not rent. This is never journaled.
    #[doc(hidden)]
    pub fn avoid_machines(&mut self, ids: &[String]) {
        self.set_setting(AVOIDED, Some(ids.join(",")));
    }

    #[doc(hidden)]
    pub fn avoided_machines(&self) -> impl Iterator<Item = &str> {
        self.setting(AVOIDED).into_iter().flat_map(|text| text.split(','))
    }

    /// The spec as the attempt's group declared it.
    #[must_use]
    pub fn declared(self: &Arc<Self>) -> Arc<Self> {
        let Some(provider) = self.setting(FROM).and_then(|name| name.parse().ok()) else {
            if self.assigned_gpus().is_empty() {
                return Arc::clone(self);
            }
            return Arc::new(Self::clone(self).with_gpus(&[]));
        };
        let mut spec = Self::clone(self).placed(provider, None);
        if spec.provider != self.provider {
            spec.rename_settings(NETWORKS, "networks");
        }
        spec.set_settings_in("placed", []);
        Arc::new(spec)
    }

    fn rename_settings(&mut self, from: &str, to: &str) {
        let entries = self.settings_in(from).map(|(key, value)| (key.to_owned(), value.to_owned()));
        let entries: Vec<_> = entries.collect();
        self.set_settings_in(from, []);
        self.set_settings_in(to, entries);
    }
}
