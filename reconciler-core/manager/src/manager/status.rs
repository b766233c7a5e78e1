//! Says in one value how far a fleet is from its shape.

use crate::{
    desired::GroupKind, hold::Hold, id::GroupId, observed::NodeRecord, passes::Passes,
    reconcile::standing, redact::Redacted,
};

/// How far a fleet is from its shape. Keep polling in every case: nodes can fail at any time, and
/// one group's trouble does not stop the others.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Status {
    /// There is still work to do, or the state of a node is unknown.
    Converging,
    /// Every declared node is ready, and no other exists.
    Converged,
    /// As `Converged`, but an update failed, and its group is back at the spec that served before.
    /// This lasts until you declare another spec, or try again with
    /// [`release`](super::ClusterManager::release).
    RolledBack {
        /// The first such group.
        group: GroupId,
        /// Why its update failed.
        reason: Redacted,
    },
    /// A node or a whole group is on hold, for example because it keeps crashing. Remove the cause and
    /// call [`release`](super::ClusterManager::release), or change the group's spec.
    Held {
        /// The first such group.
        group: GroupId,
        /// Why it is on hold.
        hold: Hold,
    },
}

impl Status {
    pub(super) fn of(passes: &Passes) -> Self {
        let Passes { desired, observed, rejected, .. } = passes;

        for (name, group) in observed.groups() {
            let nodes = group.records().flat_map(|record| record.attempts());
            let mut nodes = nodes.filter(|node| !is_about_to_go(passes, node));
            let hold = group.hold().or_else(|| nodes.find_map(|node| node.hold.as_deref()));
            if let Some(hold) = hold {
                return Self::Held { group: name.clone(), hold: hold.clone() };
            }
        }

        // A node that cannot be inspected is not replaced, but it is not known to be ready either.
        if !standing(observed, desired).converged || observed.has_failed_inspections() {
            return Self::Converging;
        }

        // Until a pass has ended an update, the next shape would supersede it, and a failure of that one
        // would go back two specs. Only the update of a stopped group lasts, until a node has run.
        let mut running = desired.groups().filter(|group| group.count_on() > 0);
        if running.any(|group| observed.rollout(&group.group).is_some()) {
            return Self::Converging;
        }

        match rejected.first_key_value() {
            Some((group, rejected)) => {
                Self::RolledBack { group: group.clone(), reason: rejected.reason.clone() }
            }
            None => Self::Converged,
        }
    }
}

/// True if the node's hold needs nobody: the node is being replaced, or its update will either roll back
/// or hold the whole group.
fn is_about_to_go(passes: &Passes, node: &NodeRecord) -> bool {
    if !node.is_stuck() {
        return false;
    }

    let Some(wanted) = passes.desired.wanted(&node.slot) else { return true };
    let is_updated = passes.observed.rollout(&wanted.group).is_some();
    wanted.revision != node.revision || (is_updated && wanted.policy.kind == GroupKind::Service)
}
