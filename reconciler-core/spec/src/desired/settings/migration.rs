//! Moves a group to another provider without a change to its file.
//!
//! A migration is a surge update to a spec with another provider and the group's next *provider
//! generation*. The record of each new lease has that spec, and a rollback restores the old one.
//! The generation counts once the update has finished, which [`Migration`] records.

use alloc::{collections::BTreeMap, string::ToString as _, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{
    desired::{
        Amount, ClusterShape, NetworkSpec, NodeSpec, ProviderDefaults, ResourceSpec,
        RunNodeGroupSpec, UpdateMode,
    },
    id::{GroupId, ProviderName, ResourceId},
};

/// The outcome of a group's migrations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Migration {
    /// The provider generation of the last migration that was committed, or 1.
    pub committed: u64,
    /// The provider that the file names, for as long as the migration overrides it.
    pub overridden: Option<ProviderName>,
}

/// The migrations of all groups that ever had one.
pub type Migrations = BTreeMap<GroupId, Migration>;

impl NodeSpec {
    /// The key of the stored setting that has the provider generation.
    pub const PROVIDER_GENERATION: &str = "provider_generation";

    /// The provider generation, if a migration chose the provider.
    pub fn provider_generation(&self) -> Option<u64> {
        self.setting(Self::PROVIDER_GENERATION)?.parse().ok()
    }
}

impl RunNodeGroupSpec {
    fn move_to(
        &mut self,
        provider: &ProviderName,
        generation: u64,
        defaults: Option<&ProviderDefaults>,
    ) {
        if let Some(defaults) = defaults {
            defaults.apply(self);
        }
        let spec = Arc::make_mut(&mut self.spec);
        spec.provider = provider.clone();
        spec.set_setting(NodeSpec::PROVIDER_GENERATION, Some(generation.to_string()));
        self.revision = spec.revision();
    }

    /// Makes updates verify each new node before they retire the old one.
    fn surge_first(&mut self) {
        // A job serves nobody, and two of its attempts cannot share their results.
        if self.policy.kind == crate::desired::GroupKind::Job {
            return;
        }

        let update = &mut Arc::make_mut(&mut self.policy).update;
        (update.mode, update.max_unavailable) = (UpdateMode::Rolling, Amount::Nodes(0));
        if update.max_surge.is_zero() {
            update.max_surge = Amount::Nodes(1);
        }
    }
}

impl ClusterShape {
    /// The next generation, in which the group `name` migrates to `provider` and takes its
    /// `defaults`.
    #[must_use]
    pub fn migrated(
        &self,
        name: &GroupId,
        provider: &ProviderName,
        defaults: Option<&ProviderDefaults>,
    ) -> Self {
        let mut origin = self.origin().clone();
        let first = Migration { committed: 1, overridden: None };
        let migration = origin.migrations.entry(name.clone()).or_insert(first);
        let present = self.group(name).map(|group| group.spec.provider.clone());
        migration.overridden = migration.overridden.take().or(present);
        let generation = migration.committed.saturating_add(1);
        let next = self.at_generation(self.generation.next()).with_origin(origin);
        let next = next.with_each([name], |group| {
            group.move_to(provider, generation, defaults);
            group.surge_first();
        });
        next.with_default_network(name)
    }

    /// Declares the default network of the provider of group `name`, if the group is its first user.
    fn with_default_network(self, name: &GroupId) -> Self {
        let Some(spec) = self.group(name).map(|group| Arc::clone(&group.spec)) else { return self };
        spec.network_attachments().into_iter().fold(self, |shape, joined| {
            if shape.resources().get(&ResourceId::network(joined.name.clone())).is_some() {
                return shape;
            }
            let network = NetworkSpec::new(spec.provider.clone());
            shape.with_resource(joined.name, ResourceSpec::Network(network))
        })
    }

    /// The groups whose migration is not committed yet, each with its provider generation.
    pub fn open_migrations(&self) -> impl Iterator<Item = (&Arc<RunNodeGroupSpec>, u64)> {
        self.origin().migrations.iter().filter_map(|(name, migration)| {
            let group = self.group(name)?;
            let generation = group.spec.provider_generation()?;
            (generation > migration.committed).then_some((group, generation))
        })
    }

    /// The same generation, in which the migration of `group` to `generation` is committed.
    #[must_use]
    pub fn with_migration_committed(&self, group: &GroupId, generation: u64) -> Self {
        let mut origin = self.origin().clone();
        if let Some(migration) = origin.migrations.get_mut(group) {
            migration.committed = generation;
        }
        self.with_origin(origin)
    }

    /// The migrations once `file` is applied. One stops overriding the file when that names another
    /// provider than before, or after `down`.
    pub fn migrations_under(&self, file: &Self) -> Migrations {
        let mut migrations = self.origin().migrations.clone();
        for (name, migration) in &mut migrations {
            let declared = file.group(name).map(|group| &group.spec.provider);
            migration.overridden.take_if(|it| self.origin().down || declared != Some(it));
        }
        migrations
    }

    /// The shape of a file with the providers that migrations chose in `live`.
    pub(super) fn with_migrations_of(&self, live: &Self) -> Self {
        let migrations = live.migrations_under(self);
        let shape = self.with_each(migrations.keys(), |group| {
            let Some(live) = live.group(&group.group) else { return };
            let overrides = migrations.get(&group.group).is_some_and(|it| it.overridden.is_some());
            if let Some(generation) = live.spec.provider_generation()
                && (overrides || group.spec.provider == live.spec.provider)
            {
                let provider = &live.spec.provider;
                let all = self.origin().defaults.get(&group.group).filter(|_| overrides);
                group.move_to(provider, generation, all.and_then(|all| all.get(provider)));
            }
        });
        migrations.keys().fold(shape, Self::with_default_network)
    }

    /// The same shape with the surge of the migrations of `live`. It lasts until the migration is
    /// committed and the file changes the revision.
    pub(super) fn with_migration_surge_of(&self, live: &Self) -> Self {
        self.with_each(live.origin().migrations.keys(), |group| {
            let Some(present) = live.group(&group.group) else { return };
            let mut surging = RunNodeGroupSpec::clone(present);
            surging.surge_first();
            let is_open = live.open_migrations().any(|(open, _)| open.group == group.group);
            if group.spec.provider_generation().is_some()
                && surging.policy == present.policy
                && (is_open || group.revision == present.revision)
            {
                group.surge_first();
            }
        })
    }
}
