//! Tells providers which nodes the name of a group should give on its networks.

use std::{collections::BTreeMap, sync::Arc};

use executor_util::task;
use reconciler_model::{
    id::{GroupId, ProviderName},
    observed::{LeaseId, NodeRecord, Shared},
    routing::serving,
    tree::CollectTree as _,
};

use super::routes::{Services, View};

impl View {
    /// The groups that are on a network of `provider`.
    fn on_networks<'a>(&'a self, provider: &'a ProviderName) -> impl Iterator<Item = &'a GroupId> {
        let groups = self.desired.groups().filter(move |group| group.spec.provider == *provider);
        groups
            .filter(|group| !group.spec.network_attachments().is_empty())
            .map(|group| &group.group)
    }

    /// The serving nodes of each group that also has other nodes, which run or are about to.
    fn partly_ready(&self, provider: &ProviderName) -> BTreeMap<GroupId, Vec<LeaseId>> {
        let groups: Vec<_> = self.on_networks(provider).collect();
        // A group that is alone has no callers.
        let partly_ready = groups.iter().filter(|_| groups.len() > 1).filter_map(|name| {
            let leases = serving(&self.observed, name).filter_map(|(node, _)| node.stage.lease());
            let leases: Vec<_> = leases.map(|lease| lease.id.clone()).collect();
            let power = &self.desired.group(name)?.power;
            let may_answer = |node: &&NodeRecord| {
                let is_coming =
                    node.is_live() && !node.is_completed() && !power.is_off(node.slot.index);
                is_coming || node.may_run()
            };
            let attempts =
                self.observed.group(name)?.records().flat_map(|record| record.attempts());
            let has_others = attempts.filter(may_answer).count() > leases.len();
            (has_others && !leases.is_empty()).then(|| ((*name).clone(), leases))
        });
        partly_ready.collect_tree()
    }

    fn has_same_nodes(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.desired, &other.desired)
            && self.observed.groups().all(|(name, group)| {
                other.observed.group(name).is_some_and(|theirs| Shared::ptr_eq(group, theirs))
            })
    }
}

impl Services {
    pub(super) async fn restrict_names(&self, view: &View) {
        for (name, provider) in &self.0.providers {
            if let Some(names) = provider.abilities().names {
                names.restrict(view.desired.uuid, &view.partly_ready(name)).await;
            }
        }
    }

    /// Calls [`Self::restrict_names`] whenever nodes change, until the driver is gone.
    pub(super) fn follow_names(&self) {
        if self.0.providers.values().all(|provider| provider.abilities().names.is_none()) {
            return;
        }
        let (inner, mut views) = (Arc::downgrade(&self.0), self.0.view.subscribe());
        task::spawn(async move {
            let mut seen: Option<Arc<View>> = None;
            while let Some(services) = inner.upgrade().map(Self) {
                let Some(view) = views.borrow_and_update().clone() else { return };
                if seen.is_none_or(|seen| !seen.has_same_nodes(&view)) {
                    services.restrict_names(&view).await;
                }
                drop(services);
                // Keeping a view makes the next change of a group copy it, which a run without
                // networks should not pay for.
                let has_networks =
                    view.desired.resources().values().any(|spec| spec.as_network().is_some());
                seen = has_networks.then_some(view);
                if views.changed().await.is_err() {
                    return;
                }
            }
        });
    }
}
