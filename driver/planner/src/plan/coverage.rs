//! Collects the parts of an edit that its hash covers, and that a refusal can name.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::{Covered, Edit, Plan};
use executor_secret::variables::EnvReference;
use reconciler_core::{
    desired::{ClusterShape, SecretRef},
    id::{GroupId, PlanHash, ProviderName},
    plan::Coverage,
    tree::CollectTree as _,
};

use super::run_notes::add_note;
use crate::state::StateRef;

/// The groups that `edit` acts on even if their declaration stays the same.
pub(super) fn named_groups(state: StateRef<'_>, edit: &Edit) -> BTreeSet<GroupId> {
    if let Edit::Pause { groups }
    | Edit::Resume { groups }
    | Edit::Rollback { groups }
    | Edit::Run { groups } = edit
    {
        return groups.iter().cloned().collect_tree();
    }
    if let Edit::Counts { counts } = edit {
        return counts.keys().cloned().collect_tree();
    }
    state.recovered_group(edit).into_iter().collect_tree()
}

/// The secrets that an edit brings to the driver's server.
pub(super) struct NewSecrets {
    /// The id of their set.
    pub(super) set: String,
    /// Those that get another value, or their first one.
    pub(super) changed: BTreeSet<SecretRef>,
}

impl NewSecrets {
    /// `None` if `edit` changes no secret.
    pub(super) fn of(edit: &Edit, base: &ClusterShape, target: &ClusterShape) -> Option<Self> {
        let values = &edit.release_note()?.values;
        let set = values.secrets.clone()?;

        let known: BTreeSet<SecretRef> = uses(base).map(|(_, secret)| secret).collect_tree();
        let mut changed = values.rotated.clone();
        changed.extend(
            uses(target).map(|(_, secret)| secret).filter(|secret| !known.contains(secret)),
        );
        Some(Self { set, changed })
    }

    /// Names each secret beside the groups that use it.
    pub(super) fn add_notes(&self, plan: &mut Plan, target: &ClusterShape) {
        let changed = uses(target).filter(|(_, secret)| self.changed.contains(secret));
        let names: BTreeSet<_> =
            changed.map(|(group, secret)| (group, name(&secret))).collect_tree();
        for (group, name) in names {
            add_note(plan, group, format!("The secret {name} gets a new value."));
        }
    }
}

/// The secrets of each group's nodes, and the logins of its services.
fn uses(shape: &ClusterShape) -> impl Iterator<Item = (&GroupId, SecretRef)> {
    let of_nodes = shape.groups().flat_map(|group| {
        let secrets = group.spec.all_secrets().into_owned().secret_env;
        secrets.into_values().map(move |secret| (&group.group, secret))
    });
    let logins = shape.services().filter_map(|(_, service)| {
        Some((&service.group, service.http.as_ref()?.options.basic_auth.clone()?))
    });
    of_nodes.chain(logins)
}

pub(super) fn name(secret: &SecretRef) -> String {
    match secret {
        SecretRef::Env(text) => EnvReference::name_of(text).to_owned(),
        SecretRef::File(_) => secret.to_string(),
    }
}

/// The description of `coverage` in a plan. `providers` has the text that is hashed for each.
pub(super) fn view(
    coverage: &Coverage,
    providers: &BTreeMap<ProviderName, String>,
    secrets: Option<&NewSecrets>,
) -> Covered {
    let digests =
        providers.iter().map(|(name, text)| (name.clone(), PlanHash::of(text.as_bytes())));
    Covered {
        groups: coverage.groups.clone(),
        requested: coverage.requested,
        providers: digests.collect_tree(),
        secrets: secrets.iter().flat_map(|new| &new.changed).map(name).collect_tree(),
        secret_set: secrets.map(|new| new.set.clone()),
    }
}
