//! The listings that a change waits for: before its plan, or after it if it removes a group.

use std::collections::BTreeSet;

use driver_protocol::{
    Change, Edit, OutstandingKind, OutstandingView, Refusal, RefusalCode, RefusalKind,
    WaitsForView, refusal::refuse,
};
use driver_sections::provider::is_used;
use reconciler_core::{
    desired::ClusterShape,
    id::ProviderName,
    observed::{ClusterState, Unconfirmed},
    plan::{providers_of_group, providers_to_list},
    redact::Redacted,
    tree::CollectTree as _,
};

use crate::state::StateRef;

impl StateRef<'_> {
    /// The providers that must be listed before `change` is planned or confirmed.
    pub fn providers_to_list(&self, change: &Change) -> BTreeSet<ProviderName> {
        if change.edit.is_urgent() {
            return BTreeSet::new();
        }
        // Orphans can be on any provider.
        if change.edit.is_move() {
            return self.listed_providers(self.shape);
        }
        // The plan reports why it is refused.
        let Ok(target) = self.target(change) else { return BTreeSet::new() };

        // "No changes" is a statement about every group.
        let is_check = matches!(change.edit, Edit::File { .. } | Edit::None)
            && target.generation == self.shape.generation;
        if is_check {
            let declared =
                target.groups().filter(|group| group.count > 0).map(|group| &group.group);
            let known = self.cluster.groups().filter(|(name, _)| target.group(name).is_none());
            let groups = declared.chain(known.map(|(name, _)| name));
            return groups
                .flat_map(|name| providers_of_group(self.cluster, &target, name))
                .collect_tree();
        }
        providers_to_list(self.cluster, &target)
    }

    /// Every provider, apart from a standby provider that neither `shape` nor this driver has used.
    pub fn listed_providers(&self, shape: &ClusterShape) -> BTreeSet<ProviderName> {
        let is_unused_standby = |name: &ProviderName| {
            self.providers.standby() == Some(name)
                && !is_used(name, shape)
                && self.cluster.providers().get(name).is_none_or(|state| state.listed_at.is_none())
        };
        let names = self.providers.capabilities().keys();
        names.filter(|name| !is_unused_standby(name)).cloned().collect_tree()
    }
}

/// The refusal of a plan that creates or destroys nodes on a provider whose listing has failed.
pub(crate) fn not_listed(provider: &ProviderName, cause: &Redacted) -> Refusal {
    let message = format!(
        "nothing was changed, because the plan creates or destroys nodes on provider `{provider}`, \
         which cannot be listed: {cause}"
    );
    refuse(RefusalKind::Unavailable, message)
        .with_code(RefusalCode::NotListed { provider: provider.clone() })
        .with_hint("repeat the command when the provider answers; `levelhead down` works without a listing")
}

/// The removals that no listing has confirmed, as items of the run's outstanding work.
pub fn outstanding(cluster: &ClusterState) -> impl Iterator<Item = OutstandingView> {
    cluster.unconfirmed_removals().map(|(provider, reason)| {
        let (why, waits_for, way_out) = match reason {
            Unconfirmed::Pending => {
                ("waiting for a listing that shows no node left".to_owned(), WaitsForView::Itself, None)
            }
            Unconfirmed::Failed(cause) => (
                format!("nodes may be left, because it cannot be listed: {cause}"),
                WaitsForView::Itself,
                None,
            ),
            Unconfirmed::Unreachable(host) => (
                format!("nodes may be left on host {host}, which is unreachable; if it is gone for good, forget it"),
                WaitsForView::Person,
                Some(format!("levelhead host forget {host}")),
            ),
        };
        let item = OutstandingView::for_operator(format!("provider {provider}"), OutstandingKind::Unobserved, why);
        OutstandingView { waits_for, way_out, ..item }
    })
}
