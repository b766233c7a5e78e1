//! Unreachable sites, and the attempts that were left behind on them.
//!
//! Each attempt on such a site carries the outage in its record, so the journal knows since when.
//! An attempt that is given up stays in its slot's record until it has been destroyed. It counts
//! for nothing in the meantime.

use alloc::{collections::BTreeMap, string::String};

use serde::{Deserialize, Serialize};

use super::{ClusterState, NodeRecord};
use crate::{desired::Location, id::ProviderName, redact::Redacted, time::Timestamp};

/// The unreachable sites of each provider that has reported on its sites.
pub(crate) type Outages = BTreeMap<ProviderName, BTreeMap<String, Outage>>;

/// A period in which a site, such as an SSH host, cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Outage {
    /// When it was first noticed.
    pub since: Timestamp,
    /// The last error.
    pub why: Redacted,
}

impl NodeRecord {
    /// The outage of the attempt's site. While it lasts, the state of the attempt is unknown.
    pub fn outage(&self) -> Option<&Outage> {
        self.outage.as_deref()
    }

    /// The slot's earlier attempts that were given up on an unreachable site, and may still run.
    pub fn left_behind(&self) -> &[Self] {
        &self.left_behind
    }

    /// Whether the attempt was placed on `site` of `provider`.
    pub fn is_on(&self, provider: &ProviderName, site: &str) -> bool {
        self.spec.provider == *provider && self.spec.site() == Some(site)
    }

    /// Whether the attempt's site is unreachable. A completed job does not need its site.
    #[doc(hidden)]
    pub const fn is_cut_off(&self) -> bool {
        (self.outage.is_some() || self.is_machine_stopped()) && !self.stage.is_completed()
    }
}

impl ClusterState {
    /// Whether `provider` has reported on its sites since this state was restored.
    pub fn knows_sites_of(&self, provider: &ProviderName) -> bool {
        self.outages.contains_key(provider)
    }

    /// Whether the provider of `location` has reported it as unreachable.
    #[doc(hidden)]
    pub fn is_unreachable(&self, location: &Location) -> bool {
        let sites = self.outages.get(&location.provider);
        sites.zip(location.site.as_ref()).is_some_and(|(sites, site)| sites.contains_key(site))
    }

    /// The unreachable sites by provider and name. For a provider that has not reported yet, they
    /// are those in the records, which takes time proportional to the number of nodes.
    pub fn outages(&self) -> BTreeMap<(&ProviderName, &str), &Outage> {
        let mut found = BTreeMap::new();
        for (provider, sites) in self.outages.iter() {
            found.extend(sites.iter().map(|(site, outage)| ((provider, site.as_str()), outage)));
        }
        let records = self.groups().flat_map(|(_, group)| group.records());
        for one in records.flat_map(|record| record.attempts().chain(record.left_behind())) {
            let known = one.outage().filter(|_| !self.knows_sites_of(&one.spec.provider));
            if let Some((outage, site)) = known.and_then(|it| Some((it, one.spec.site()?))) {
                found.insert((&one.spec.provider, site), outage);
            }
        }
        found
    }
}
