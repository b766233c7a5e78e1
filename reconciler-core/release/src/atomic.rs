//! Atomic releases: if one group of a release fails, all of them go back.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{
    Kind, Outcome, Refresh, deploy_jobs::last_restorable, outcome::of_caller, runs_at_deploy,
};
use crate::{
    desired::{ClusterShape, OnFailure, RunNodeGroupSpec},
    id::GroupId,
    observed::ClusterState,
    util::tree::CollectTree as _,
};

/// True if the groups of the newest release go back together.
///
/// A release of a version before 0.2.0 ends by the rule that it began with. It was atomic if it has
/// kept a shape to return to.
pub(super) fn applies(live: &ClusterShape) -> bool {
    let releases = &live.origin().releases;
    let recorded = releases.list.last().and_then(|last| last.is_atomic);
    live.is_atomic() && recorded.unwrap_or_else(|| releases.baseline().is_some())
}

/// The groups of the open release, and of the unfinished ones that it has superseded.
fn open_groups<'a>(observed: &ClusterState, live: &'a ClusterShape) -> BTreeSet<&'a GroupId> {
    let releases = &live.origin().releases.list;
    let Some(last) = releases.last().filter(|last| observed.result_of(last).is_none()) else {
        return BTreeSet::new();
    };
    if !applies(live) {
        // The run has one value of each variable, so no group may keep one that has failed.
        let is_shared = last.refresh == Some(Refresh::Variables);
        return if is_shared { last.groups.keys().collect_tree() } else { BTreeSet::new() };
    }
    let deploys = releases.iter().rev().take_while(|release| {
        release.kind == Kind::Deploy && observed.result_of(release) != Some(Outcome::Deployed)
    });
    let names = deploys.flat_map(|release| release.groups.keys());
    names.filter(|name| !live.origin().releases.cut_short.contains(*name)).collect_tree()
}

/// A job is not run again. A group on hold, or one whose hook has run, is left to an operator.
pub(super) fn can_go_back(observed: &ClusterState, live: &ClusterShape, group: &GroupId) -> bool {
    !runs_at_deploy(live, group)
        && observed.group(group).is_none_or(|seen| seen.hold().is_none())
        && observed.rollout(group).is_none_or(|update| update.hooked.is_none())
}

/// The revisions that return if the open release fails.
pub fn going_back_together<'a>(
    observed: &ClusterState,
    live: &'a ClusterShape,
) -> Vec<&'a RunNodeGroupSpec> {
    let groups =
        open_groups(observed, live).into_iter().filter(|name| can_go_back(observed, live, name));
    groups.filter_map(|name| last_restorable(observed, live, name)).collect()
}

/// The earlier revisions of the scheduled jobs that were deployed together with the update of `group`.
///
/// A deploy does not run such a job, so only the failure of that update shows that its code is bad.
/// A job that cannot go back is left out, because it must not block the rollback of `group`.
pub fn jobs_released_with<'a>(
    live: &'a ClusterShape,
    group: &GroupId,
) -> Vec<&'a RunNodeGroupSpec> {
    let releases = &live.origin().releases;
    let Some(before) = releases.last_of(group).and_then(|(_, step)| releases.shape(step.parent?))
    else {
        return Vec::new();
    };

    let jobs = before.shape.groups().map(AsRef::as_ref).filter(|job| {
        live.schedule(&job.group).is_some()
            && releases.last_of(&job.group).is_some_and(|(last, _)| last.groups.contains_key(group))
            && live.can_return_to(job)
            && job.spec.resources().iter().all(|id| live.resources().contains_key(id))
    });
    jobs.collect()
}

/// A group that fails the open release although it has nothing to roll back itself: a job, a new
/// group, or a caller that was restarted for it.
pub fn failed_release<'a>(observed: &ClusterState, live: &'a ClusterShape) -> Option<&'a GroupId> {
    let releases = &live.origin().releases;
    let last = releases.list.last()?;
    let mut changed = open_groups(observed, live);
    if !changed.is_empty()
        && let Some(caller) =
            last.callers.iter().find(|name| of_caller(observed, live, last, name) == Outcome::Held)
    {
        return Some(caller);
    }
    changed.retain(|name| last.refresh.is_none() && last.groups.contains_key(*name));
    if let Some(pending) = releases.pending.as_ref().filter(|pending| pending.is_atomic) {
        changed.extend(&pending.awaited);
    }
    // A migration that is retried has the revision of an earlier release.
    let mut concerned = changed.into_iter().filter_map(|name| live.group(name)).flat_map(|group| {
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
