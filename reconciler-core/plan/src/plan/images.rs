//! Finds the images that a change needs, and those that stay pinned to their earlier resolution.

use alloc::{sync::Arc, vec::Vec};

use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::RevisionDigest,
    observed::ClusterState,
};

/// A group with an image whose nodes are added or replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageNeed {
    /// The desired group.
    pub group: Arc<RunNodeGroupSpec>,
    /// True if its revision is in use or is a rollback target. Only then does its image lock apply.
    pub is_in_use: bool,
    /// True if existing nodes are replaced by this revision.
    pub replaces: bool,
}

/// The images needed to go from `base` to `target`.
pub fn image_needs(
    observed: &ClusterState,
    base: &ClusterShape,
    target: &ClusterShape,
) -> Vec<ImageNeed> {
    let need = |group: &Arc<RunNodeGroupSpec>| {
        let before = base.group(&group.group).filter(|before| before.count > 0);
        let replaces = before.is_some_and(|before| before.revision != group.revision);
        let grows = before.is_none_or(|before| before.count < group.count);
        (replaces || grows).then(|| ImageNeed {
            group: Arc::clone(group),
            is_in_use: revisions_in_use(observed, base).any(|used| used == group.revision),
            replaces,
        })
    };
    let wanted =
        target.groups().filter(|group| group.count > 0 && group.spec.shape.image.is_some());
    wanted.filter_map(need).collect()
}

/// The revisions that are desired, have nodes, or are the rollback target of an update. May repeat
/// a revision.
pub fn revisions_in_use<'a>(
    observed: &'a ClusterState,
    live: &'a ClusterShape,
) -> impl Iterator<Item = RevisionDigest> + 'a {
    let wanted = live.groups().filter(|group| group.count > 0).map(|group| group.revision);
    let present = observed.groups().flat_map(|(_, group)| group.present_revisions());
    let priors = observed.rollouts().filter_map(|(_, rollout)| rollout.prior.as_ref());
    wanted.chain(present).chain(priors.map(|prior| prior.revision))
}
