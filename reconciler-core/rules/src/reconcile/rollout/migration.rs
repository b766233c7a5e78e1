//! Decides whether a group may migrate to another provider, and when its migration is committed.

use alloc::{string::String, vec::Vec};

use crate::{
    desired::{Claim, ClusterShape, NetworkAttachment, ResourceSpec, RunNodeGroupSpec},
    id::{ProviderName, ResourceId, ResourceName},
    observed::{ClusterState, NodeRecord},
    reconcile::explain::converged::group_converged,
    redact::Redacted,
};

/// The reason that a group cannot migrate.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MigrationObstacle {
    /// It mounts these volumes.
    #[error("it mounts volumes, and data does not move with a node")]
    Volumes(Vec<ResourceName>),
    /// Its nodes have slot data.
    #[error("its nodes have slot data, and data does not move with a node")]
    SlotData,
    /// It joins a network of its provider.
    #[error("it joins network `{0}`, which belongs to its present provider")]
    Network(ResourceName),
    /// Only one node at a time can have this.
    #[error("a new node cannot start beside the old one, because both need {0}")]
    Exclusive(String),
    /// Its `providers` list decides where its nodes run.
    #[error("its `providers` list already has `{0}`")]
    Listed(ProviderName),
    /// It has an update in progress.
    #[error("it has an update in progress")]
    Updating,
    /// It is held.
    #[error("it is held")]
    Held,
    /// One of the two providers has no complete listing.
    #[error("provider `{0}` cannot be listed completely: {1}")]
    Unlisted(ProviderName, Redacted),
    /// The new provider has orphans of the group.
    #[error("it has orphans, which take up the room for new nodes")]
    Orphans,
}

/// Checks that `group` can become what it is in `target`, on the provider `to`. `keeps_data` is
/// true if its present provider gives its nodes slot data, and `may_share_host` if a machine can
/// belong to both providers.
///
/// # Errors
///
/// Returns the first obstacle.
pub fn check_migration(
    (observed, shape): (&ClusterState, &ClusterShape),
    group: &RunNodeGroupSpec,
    (to, target): (&ProviderName, &ClusterShape),
    keeps_data: bool,
    may_share_host: bool,
) -> Result<(), MigrationObstacle> {
    let (spec, state) = (&group.spec, observed.group(&group.group));
    let attempts = || state.into_iter().flat_map(|it| it.records()).flat_map(|it| it.attempts());
    let volumes: Vec<_> = spec.volume_mounts().into_iter().map(|mount| mount.name).collect();
    let reports_data =
        |one: &NodeRecord| one.stage.lease().is_some_and(|it| it.handle.reports_data());
    let declared = shape.placement().providers_of(&group.group, spec);
    let mut sides = declared.iter().chain(attempts().map(|one| &one.spec.provider)).chain([to]);
    let unlisted = |name: &ProviderName| {
        Some((name.clone(), observed.providers().get(name)?.trouble.clone()?))
    };
    let moved = target.group(&group.group).map_or(spec, |moved| &moved.spec);
    let is_elsewhere = |joined: &NetworkAttachment| {
        let network = target.resources().get(&ResourceId::network(joined.name.clone()));
        !network.is_some_and(|it| matches!(&**it, ResourceSpec::Network(it) if it.provider == *to))
    };
    let needed = target.claims_of(moved);
    let clashes =
        |old: &Claim| may_share_host && needed.iter().any(|it| it.clashes_with(old, true));
    Err(if !volumes.is_empty() {
        MigrationObstacle::Volumes(volumes)
    } else if keeps_data || spec.container().has_data_mount() || attempts().any(reports_data) {
        MigrationObstacle::SlotData
    } else if let Some(network) = moved.network_attachments().into_iter().find(is_elsewhere) {
        MigrationObstacle::Network(network.name)
    } else if let Some(claim) = shape.claims_of(spec).into_iter().find(clashes) {
        MigrationObstacle::Exclusive(claim.describe())
    } else if declared.contains(to) {
        MigrationObstacle::Listed(to.clone())
    } else if observed.rollout(&group.group).is_some() {
        MigrationObstacle::Updating
    } else if state.is_some_and(|state| state.hold().is_some()) {
        MigrationObstacle::Held
    } else if let Some((name, why)) = sides.find_map(unlisted) {
        MigrationObstacle::Unlisted(name, why)
    } else if state.is_some_and(|state| state.orphans().next().is_some()) {
        MigrationObstacle::Orphans
    } else {
        return Ok(());
    })
}

/// True at the commit point of the migration of `group`: its new nodes are verified, and its old
/// ones are confirmed gone.
pub fn is_migrated(observed: &ClusterState, group: &RunNodeGroupSpec) -> bool {
    let state = observed.group(&group.group).map(AsRef::as_ref);
    if observed.rollout(&group.group).is_none() {
        return state.is_none_or(|it| it.outdated(group.revision).0 == 0 && it.seconds() == 0);
    }
    // A command stops its driver at convergence, which may be one pass before the update ends.
    group.count_on() > 0
        && group_converged(state, Some(group))
        && !observed.is_on_trial(&group.group)
}
