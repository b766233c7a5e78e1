//! Derives the leases on images from the state of a run. They are never stored.

use alloc::{borrow::ToOwned as _, collections::BTreeSet, string::String, sync::Arc, vec::Vec};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, NodeSpec, RunNodeGroupSpec},
    id::{GroupId, ProviderName, RevisionDigest},
    observed::ClusterState,
};

/// Why a revision needs its image, from the strongest reason to the weakest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum LeaseReason {
    /// It is the desired revision of a group with nodes.
    Wanted,
    /// A rollback of the group's update would restore it.
    Rollback,
    /// Undoing an open operation would restore it.
    Operation,
    /// It still has a node.
    Nodes,
    /// It belongs to one of the last releases.
    Release,
}

/// The need of one revision for its image.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ImageLease {
    /// The group.
    pub group: GroupId,
    /// The revision.
    pub revision: RevisionDigest,
    /// The provider of its nodes.
    pub provider: ProviderName,
    /// The name of the image, as configured.
    pub image: String,
    /// The strongest reason.
    pub reason: LeaseReason,
}

impl ImageLease {
    /// Describes a lease that exists only so that its group can go back. `None` for any other.
    pub fn remark(&self) -> Option<String> {
        let purpose = match self.reason {
            LeaseReason::Wanted | LeaseReason::Nodes | LeaseReason::Release => return None,
            LeaseReason::Rollback => "a rollback",
            LeaseReason::Operation => "an unfinished change",
        };
        Some(alloc::format!("{} is kept for {purpose} of {}", self.image, self.group))
    }
}

impl fmt::Display for ImageLease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = match self.reason {
            LeaseReason::Wanted => "wanted",
            LeaseReason::Rollback => "rollback target",
            LeaseReason::Operation => "open operation",
            LeaseReason::Nodes => "nodes",
            LeaseReason::Release => "earlier release",
        };
        write!(f, "{} ({reason})", self.group)
    }
}

/// The leases of a run. `undo` has the groups as they were before the operations that are open.
pub fn leases(
    observed: &ClusterState,
    live: &ClusterShape,
    undo: &[Arc<RunNodeGroupSpec>],
) -> Vec<ImageLease> {
    let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
    let mut add = |group: &GroupId, revision: RevisionDigest, spec: &NodeSpec, reason| {
        let Some(image) = image_of(spec) else { return };
        let (group, provider) = (group.clone(), spec.provider.clone());
        if seen.insert((group.clone(), revision, provider.clone())) {
            all.push(ImageLease { group, revision, provider, image: image.to_owned(), reason });
        }
    };
    for wanted in live.groups().filter(|group| group.count > 0) {
        add(&wanted.group, wanted.revision, &wanted.spec, LeaseReason::Wanted);
    }
    for (group, rollout) in observed.rollouts() {
        if let Some(prior) = &rollout.prior {
            add(group, prior.revision, &prior.spec, LeaseReason::Rollback);
        }
    }
    for before in undo.iter().filter(|group| group.count > 0) {
        add(&before.group, before.revision, &before.spec, LeaseReason::Operation);
    }
    let records = observed.groups().flat_map(|(_, group)| group.records());
    for node in records.flat_map(|record| record.attempts()) {
        add(&node.slot.group, node.revision, &node.spec, LeaseReason::Nodes);
    }
    for kept in live.restorable() {
        add(&kept.group, kept.revision, &kept.spec, LeaseReason::Release);
    }
    all
}

/// `vast.image`, which is stored as JSON, replaces `shape.image`.
fn image_of(spec: &NodeSpec) -> Option<&str> {
    let rented = spec.provider_settings("vast").find(|(key, _)| *key == "image");
    rented.map(|(_, json)| json.trim_matches('"')).or(spec.shape.image.as_deref())
}
