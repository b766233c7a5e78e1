//! Which images a change needs, and which of them are bound to what they meant before (D16).

use alloc::{sync::Arc, vec::Vec};

use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::RevisionDigest,
    observed::ClusterState,
};

/// A group with an image that gets further nodes, or others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageNeed {
    /// The group as it is to be.
    pub group: Arc<RunNodeGroupSpec>,
    /// True if something is of its revision, or may be taken back to it: only then a lock on its image counts.
    pub is_in_use: bool,
    /// True if nodes give way to it.
    pub replaces: bool,
}

/// What the way from `base` to `target` needs.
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

/// The revisions that are wanted, have nodes, or are the rollback target of an update. May repeat a revision.
pub fn revisions_in_use<'a>(
    observed: &'a ClusterState,
    live: &'a ClusterShape,
) -> impl Iterator<Item = RevisionDigest> + 'a {
    let wanted = live.groups().filter(|group| group.count > 0).map(|group| group.revision);
    let present = observed.groups().flat_map(|(_, group)| group.present_revisions());
    let priors = observed.rollouts().filter_map(|(_, rollout)| rollout.prior.as_ref());
    wanted.chain(present).chain(priors.map(|prior| prior.revision))
}
