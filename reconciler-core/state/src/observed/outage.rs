//! Unreachable sites, and the attempts that were left behind on them.
//!
//! Each attempt on such a site carries the outage in its record, so the journal knows since when.
//! An attempt that is given up stays in its slot's record until it has been destroyed. It counts
//! for nothing in the meantime.

use crate::{desired::Location, id::ProviderName, observed::ClusterState};
use alloc::{collections::BTreeMap, string::String};
use reconciler_node::record::outage::Outage;

/// The unreachable sites of each provider that has reported on its sites.
pub(crate) type Outages = BTreeMap<ProviderName, BTreeMap<String, Outage>>;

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
