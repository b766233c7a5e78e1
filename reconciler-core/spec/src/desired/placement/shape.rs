//! Reads and edits the [`Placement`] of a shape.

use alloc::{borrow::ToOwned, sync::Arc};

use super::settings::{Placement, SiteMark};
use crate::{
    desired::{ClusterShape, NodeSpec},
    id::ProviderName,
};

impl ClusterShape {
    /// The providers, sites and rules of placement.
    pub fn placement(&self) -> &Placement {
        &self.run_settings().placement
    }

    /// The same generation with `edit` applied to its placement.
    #[doc(hidden)]
    #[must_use]
    pub fn with_placement(self, edit: impl FnOnce(&mut Placement)) -> Self {
        let mut settings = self.run_settings().clone();
        edit(&mut settings.placement);
        self.with_run_settings(settings)
    }

    /// The next generation, in which a site is closed with `mark`, or open again.
    #[must_use]
    pub fn with_site_mark(
        &self,
        provider: &ProviderName,
        site: &str,
        mark: Option<SiteMark>,
    ) -> Self {
        self.at_generation(self.generation.next()).with_placement(|placement| {
            let marks = placement.marks.entry(provider.clone()).or_default();
            match mark {
                Some(mark) => marks.insert(site.to_owned(), mark),
                None => marks.remove(site),
            };
            placement.marks.retain(|_, marks| !marks.is_empty());
        })
    }

    /// The shape of a file with the site marks and data locations of `live`.
    ///
    /// A group also keeps its revision if only the first of its providers has changed, and the
    /// former one is still listed.
    pub(in crate::desired) fn with_placement_of(&self, live: &Self) -> Self {
        let shape = self.with_each(self.placement().groups.keys(), |group| {
            let Some(live) = live.group(&group.group) else { return };
            let (provider, mark) = (&live.spec.provider, live.spec.setting(NodeSpec::REDEPLOY));
            let listed = self.placement().providers_of(&group.group, &group.spec);
            if *provider == group.spec.provider || !listed.contains(provider) {
                return;
            }
            let mut spec = NodeSpec::clone(&group.spec).placed(provider.clone(), None);
            spec.set_setting(NodeSpec::REDEPLOY, mark.map(ToOwned::to_owned));
            if spec == *live.spec {
                (group.spec, group.revision) = (Arc::clone(&live.spec), live.revision);
            }
        });
        let Placement { marks, homes, .. } = live.placement();
        if marks.is_empty() && homes.is_empty() {
            return shape;
        }
        shape.with_placement(|placement| {
            (placement.marks, placement.homes) = (marks.clone(), homes.clone());
            placement.marks.retain(|provider, marks| {
                let sites = placement.pools.get(provider).map(|pool| &pool.sites);
                marks.retain(|site, _| sites.is_some_and(|sites| sites.contains_key(site)));
                !marks.is_empty()
            });
        })
    }
}
