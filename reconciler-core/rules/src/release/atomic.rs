//! `[deploy] atomic`: if one group of a release fails, all of them go back.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{Kept, Kind, Outcome, restore::last_restorable, runs_at_deploy};
use crate::{
    desired::{ClusterShape, OnFailure},
    id::GroupId,
    observed::ClusterState,
    util::tree::CollectTree as _,
};

/// The groups of the open release, and of the unfinished ones that it has superseded.
fn open_groups<'a>(observed: &ClusterState, live: &'a ClusterShape) -> BTreeSet<&'a GroupId> {
    let list = &live.origin().releases.list;
    let is_open = list.last().is_some_and(|last| observed.result_of(last).is_none());
    if !live.run_settings().atomic || !is_open {
        return BTreeSet::new();
    }
    let deploys = list.iter().rev().take_while(|release| {
        release.kind == Kind::Deploy && observed.result_of(release) != Some(Outcome::Deployed)
    });
    let steps = deploys.flat_map(|release| &release.groups);
    steps.filter(|(_, step)| step.end.is_none()).map(|(name, _)| name).collect_tree()
}

/// The revisions that return if the open release fails. Empty without `atomic`.
///
/// A job is not run again. A group on hold, or one whose hook has run, is left to an operator.
pub fn going_back_together<'a>(observed: &ClusterState, live: &'a ClusterShape) -> Vec<&'a Kept> {
    let can_go_back = |name: &&GroupId| {
        !runs_at_deploy(live, name)
            && observed.group(name).is_none_or(|seen| seen.hold().is_none())
            && observed.rollout(name).is_none_or(|update| update.hooked.is_none())
    };
    let groups = open_groups(observed, live).into_iter().filter(can_go_back);
    groups.filter_map(|name| last_restorable(observed, live, name)).collect()
}

/// A group that fails the open release although it has nothing to roll back itself: a job, or a new
/// group.
pub fn failed_release<'a>(observed: &ClusterState, live: &'a ClusterShape) -> Option<&'a GroupId> {
    let last = live.origin().releases.list.last()?;
    let changed =
        open_groups(observed, live).into_iter().filter(|name| last.groups.contains_key(*name));
    // A migration that is retried has the revision of an earlier release.
    let mut concerned = changed.filter_map(|name| live.group(name)).flat_map(|group| {
        let jobs = group.policy.after.keys().filter(|job| runs_at_deploy(live, job));
        jobs.filter_map(|job| live.group(job)).chain([group])
    });
    let failed = concerned.find(|group| {
        let name = &group.group;
        let rolls_back_itself = observed.rollout(name).is_some_and(|update| update.prior.is_some());
        let is_new_service =
            !rolls_back_itself && group.policy.update.on_failure != OnFailure::Hold;
        live.schedule(name).is_none()
            && (runs_at_deploy(live, name) || is_new_service)
            && observed.group(name).is_some_and(|seen| seen.stuck(group.revision) > 0)
    });
    failed.map(|group| &group.group)
}
