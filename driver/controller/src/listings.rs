//! The listings that a change waits for: before its plan, or after it if it removes a group.

use std::collections::BTreeSet;

use driver_protocol::{
    Change, Edit, HostAction, OutstandingKind, OutstandingView, Refusal, RefusalCode, RefusalKind,
    WaitsForView, refusal::refuse,
};
use driver_sections::provider::is_used;
use reconciler_core::{
    desired::ClusterShape,
    id::ProviderName,
    observed::{ClusterState, Unconfirmed},
    plan::{ended_groups, providers_of_group, providers_to_list},
    redact::Redacted,
    run_record::{Removal, RunFact},
    time::Timestamp,
    tree::CollectTree as _,
};

use crate::{Controller, state::StateRef};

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
    fn listed_providers(&self, shape: &ClusterShape) -> BTreeSet<ProviderName> {
        let is_unused_standby = |name: &ProviderName| {
            self.providers.standby() == Some(name)
                && !is_used(name, shape)
                && self.cluster.providers().get(name).is_none_or(|state| state.listed_at.is_none())
        };
        let names = self.providers.capabilities().keys();
        names.filter(|name| !is_unused_standby(name)).cloned().collect_tree()
    }
}

impl Controller {
    /// Makes the run wait for a listing of each provider on which `edit` has ended a group of `old`.
    pub(crate) fn await_listings(&mut self, edit: &Edit, old: &ClusterShape, now: Timestamp) {
        self.update_prices();
        let listed: Vec<_> = self.cluster.newly_listed_in_full().cloned().collect();
        for provider in listed {
            self.cluster.fold_run_record(RunFact::FullyListed(provider));
        }

        let mut groups: BTreeSet<_> = ended_groups(old, self.shape()).cloned().collect_tree();
        if let Edit::Counts { counts } = edit {
            // The count may have been zero already, in a journal that has missed some nodes.
            let emptied = counts.iter().filter(|(_, count)| **count == 0);
            groups.extend(emptied.map(|(group, _)| group.clone()));
        }

        let mut providers = self.state().listed_providers(old);
        if *edit != Edit::Down {
            let of_groups =
                groups.iter().flat_map(|name| providers_of_group(&self.cluster, old, name));
            providers = &providers & &of_groups.collect_tree();
        }

        // Once the operator has moved on, an unreachable host must not hold back later deploys.
        if !edit.is_removal() && !matches!(edit, Edit::Hosts { action: HostAction::Forget, .. }) {
            for (provider, removal) in self.cluster.run_record().removals.clone() {
                let removal = Removal { is_strict: false, ..removal };
                self.cluster.fold_run_record(RunFact::Removal(provider, Some(removal)));
            }
        }

        let removal = Removal { since: now, is_strict: edit.is_removal() };
        for provider in providers {
            self.cluster.fold_run_record(RunFact::Removal(provider, Some(removal)));
        }
    }

    /// Stops waiting for providers that are no longer declared, and so cannot be listed.
    pub(crate) fn forget_undeclared_removals(&mut self) {
        for provider in self.cluster.run_record().removals.clone().into_keys() {
            if !self.providers.capabilities().contains_key(&provider) {
                self.cluster.fold_run_record(RunFact::Removal(provider, None));
            }
        }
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
pub(crate) fn outstanding(cluster: &ClusterState) -> impl Iterator<Item = OutstandingView> {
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
