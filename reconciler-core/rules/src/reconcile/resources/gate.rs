//! Keeps a node from being created or started before its resources are ready.

use super::demand::declared;
use crate::{
    desired::{ClusterShape, NodeSpec},
    id::{ResourceId, RevisionDigest},
    observed::ClusterState,
    reconcile::wait::{Obstacle, Wait},
};

/// Checks the resources of a group's attempts during one pass.
pub(crate) struct ResourceGate {
    /// False if the run has no resources, and in a dry run, which assumes that they become ready.
    applies: bool,
    /// The result for the revision that was checked last.
    last: Option<(RevisionDigest, Option<Obstacle>)>,
}

impl ResourceGate {
    pub(crate) fn of(observed: &ClusterState, desired: &ClusterShape) -> Self {
        let any = observed.resources().len() > 0 || !desired.resources().is_empty();
        Self { applies: any && !observed.is_dry_run(), last: None }
    }

    /// The wait of the nodes of `revision`, if one of their resources is not ready.
    #[inline]
    pub(crate) fn closed(
        &mut self,
        run: (&ClusterState, &ClusterShape),
        (revision, spec): (&RevisionDigest, &NodeSpec),
    ) -> Option<Obstacle> {
        if self.applies { self.check(run, *revision, spec) } else { None }
    }

    #[inline(never)]
    fn check(
        &mut self,
        (observed, desired): (&ClusterState, &ClusterShape),
        revision: RevisionDigest,
        spec: &NodeSpec,
    ) -> Option<Obstacle> {
        self.last.take_if(|(known, _)| *known != revision);
        let check = || (revision, awaited(observed, desired, spec).map(Obstacle::from));
        self.last.get_or_insert_with(check).1.clone()
    }
}

/// The wait for the first resource of `spec` that is not ready.
pub(crate) fn awaited(
    observed: &ClusterState,
    desired: &ClusterShape,
    spec: &NodeSpec,
) -> Option<Wait> {
    let id = spec.resources().into_iter().find(|id| !admits(observed, desired, id))?;
    let is_known = observed.resource(&id).is_some() || desired.resources().contains_key(&id);
    Some(Wait::Resource { id, is_known })
}

fn admits(observed: &ClusterState, desired: &ClusterShape, id: &ResourceId) -> bool {
    if observed.run_record().restoring().any(|name| *id == ResourceId::volume(name.clone())) {
        return false;
    }
    observed.resource(id).is_some_and(|record| match declared(desired, id) {
        Some(wanted) => record.is_ready(wanted) || record.serves_until_replaced_by(wanted),
        // It is not removed while a slot may need it.
        None => record.is_usable(),
    })
}
