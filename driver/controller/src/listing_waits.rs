//! Makes the run wait for the listings that confirm the removal of a group.

use std::collections::BTreeSet;

use driver_protocol::{Edit, HostAction};
use reconciler_core::{
    desired::ClusterShape,
    plan::{ended_groups, providers_of_group},
    run_record::{Removal, RunFact},
    time::Timestamp,
    tree::CollectTree as _,
};

use crate::Controller;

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
