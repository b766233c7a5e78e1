//! Decides what a rollback to an earlier release restores.

use super::runs_at_deploy;
use crate::{
    desired::{
        ClusterShape, ShapeError,
        settings::releases::{End, KEPT, Kept, Kind, Outcome, Release, Releases},
    },
    id::{GroupId, ProviderName, ResourceId, RevisionDigest},
    observed::ClusterState,
};
use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

/// The effect of a rollback.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restore<'a> {
    /// The revisions that return.
    pub groups: Vec<&'a Kept>,
    /// The jobs that keep their revision, because they would run again.
    pub jobs: Vec<GroupId>,
    /// The groups that stay although the earlier release did not have them.
    pub newer: Vec<GroupId>,
}

/// The reason that there is no rollback.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoRollback {
    #[error("there is no earlier release to go back to")]
    NoRelease,
    #[error("there is no release {0}")]
    Unknown(u64),
    #[error("release {0} did not get past its setup, so no group ever ran it")]
    Unapplied(u64),
    #[error("`{0}` has no earlier release to go back to")]
    NoEarlier(GroupId),
    #[error("release {0} failed, and has been rolled back already")]
    RolledBack(u64),
    #[error("that release of `{0}` is no longer kept; a rollback can undo the last {KEPT} deploys")]
    NotKept(GroupId),
    #[error("only the job `{0}` would change, and a rollback does not run a job again")]
    OnlyJob(GroupId),
    #[error("in that release `{0}` ran on provider `{1}`")]
    OtherProvider(GroupId, ProviderName),
    #[error("in that release `{0}` used {1}, which is no longer declared")]
    Undeclared(GroupId, ResourceId),
    #[error("the groups of that release do not fit the jobs that stay: {0}")]
    Shape(ShapeError),
}

/// A group and the revision to go back to, if it had one.
type Target<'a> = (&'a GroupId, Option<RevisionDigest>);

/// Takes `groups`, or without names all groups, back to release `to`. Without a number, it undoes
/// the last deploy that is still in effect.
///
/// # Errors
/// Fails unless every group that would change can go back.
pub fn restore<'a>(
    live: &'a ClusterShape,
    groups: &'a [GroupId],
    to: Option<u64>,
) -> Result<Restore<'a>, NoRollback> {
    let releases = &live.origin().releases;
    let targets = match to {
        Some(number) => at_release(live, groups, number)?,
        None if groups.is_empty() => before_last(live, None)?,
        None => {
            let each = groups.iter().map(|group| before_last(live, Some(group)));
            each.collect::<Result<Vec<_>, _>>()?.concat()
        }
    };
    let mut restore = Restore::default();
    for (name, revision) in targets {
        let Some(group) = live.group(name).filter(|it| Some(it.revision) != revision) else {
            continue;
        };
        let Some(revision) = revision else {
            restore.newer.push(name.clone());
            continue;
        };
        if runs_at_deploy(live, name) {
            restore.jobs.push(name.clone());
            continue;
        }
        let kept = releases.kept_of(name, revision).ok_or(NoRollback::NotKept(name.clone()))?;
        if kept.spec.provider != group.spec.provider {
            return Err(NoRollback::OtherProvider(name.clone(), kept.spec.provider.clone()));
        }
        let mut used = kept.spec.resources().into_iter();
        if let Some(id) = used.find(|id| !live.resources().contains_key(id)) {
            return Err(NoRollback::Undeclared(name.clone(), id));
        }
        restore.groups.push(kept);
    }
    match (restore.jobs.first(), restore.newer.first()) {
        _ if !restore.groups.is_empty() => Ok(restore),
        (Some(job), _) => Err(NoRollback::OnlyJob(job.clone())),
        (None, Some(_)) if groups.is_empty() && to.is_none() => Err(NoRollback::NoRelease),
        (None, Some(group)) => Err(NoRollback::NoEarlier(group.clone())),
        (None, None) => Ok(restore),
    }
}

impl Restore<'_> {
    /// The next generation of `live`, in which the groups have gone back. Counts stay.
    pub fn applied_to(&self, live: &ClusterShape) -> ClusterShape {
        let own =
            |shape: ClusterShape, it: &&Kept| shape.with_own(&it.group, &it.probes, &it.hooks);
        let specs = self.groups.iter().map(|kept| (kept.group.clone(), Arc::clone(&kept.spec)));
        self.groups.iter().fold(live.clone(), own).with_specs(specs)
    }
}

/// The earlier revisions of the scheduled jobs that were deployed together with the update of `group`.
///
/// A deploy does not run such a job, so only the failure of that update shows that its code is bad.
/// A job that cannot go back is left out, because it must not block the rollback of `group`.
pub fn jobs_released_with<'a>(live: &'a ClusterShape, group: &GroupId) -> Vec<&'a Kept> {
    // The update also covers the earlier deploys that it superseded.
    let all = live.origin().releases.list.iter().rev();
    let steps = all.filter_map(|release| Some((release, release.groups.get(group)?.end)));
    let deploys = steps.take_while(|(release, end)| {
        release.kind == Kind::Deploy && matches!(end, None | Some(End::Failed | End::Unfinished))
    });
    let before = |job: &GroupId| {
        let now = live.schedule(job).and(live.group(job))?.revision;
        let steps = deploys.clone().filter_map(|(release, _)| release.groups.get(job));
        Some(steps.fold(now, |at, step| step.from.filter(|_| step.to == at).unwrap_or(at)))
            .filter(|revision| *revision != now)
    };
    let goes_back = |kept: &&Kept| {
        before(&kept.group) == Some(kept.revision)
            && kept.spec.resources().iter().all(|id| live.resources().contains_key(id))
    };
    live.restorable().filter(goes_back).collect()
}

/// The revision that each group had in release `number`, if a later one changed it.
fn at_release<'a>(
    live: &'a ClusterShape,
    groups: &[GroupId],
    number: u64,
) -> Result<Vec<Target<'a>>, NoRollback> {
    let list = &live.origin().releases.list;
    if !list.iter().any(|release| release.number == number) {
        let mut abandoned = live.origin().releases.abandoned.iter();
        if abandoned.any(|ended| ended.release.number == number) {
            return Err(NoRollback::Unapplied(number));
        }
        return Err(NoRollback::Unknown(number));
    }
    let names = live.groups().map(|group| &group.group);
    let chosen = names.filter(|name| groups.is_empty() || groups.contains(name));
    Ok(chosen.filter_map(|name| target_at(&live.origin().releases, name, number)).collect())
}

fn target_at<'a>(releases: &Releases, name: &'a GroupId, number: u64) -> Option<Target<'a>> {
    let (earlier, later) = releases.split_after(number);
    let next = later.iter().find_map(|release| release.groups.get(name))?;
    // A step that `down` has cut short is repeated later, with the revision from before both.
    let last = earlier.iter().rev().find_map(|release| release.groups.get(name));
    let is_repeated = next.from.is_some() && last.is_some_and(|last| last.to == next.to);
    Some((name, if is_repeated { Some(next.to) } else { next.from }))
}

/// The revisions that were replaced by the last deploy that is still in effect, for `only` or for
/// any group.
fn before_last<'a>(
    live: &'a ClusterShape,
    only: Option<&'a GroupId>,
) -> Result<Vec<Target<'a>>, NoRollback> {
    let (release, groups) = last_in_effect(live, only)?;
    let releases = &live.origin().releases;
    Ok(groups.into_iter().map(|name| (name, revision_before(releases, release, name))).collect())
}

/// That deploy, with its groups that still run it. Restarts and finished changes of variables count
/// only if there is nothing else to undo.
pub(super) fn last_in_effect<'a>(
    live: &'a ClusterShape,
    only: Option<&GroupId>,
) -> Result<(&'a Release, Vec<&'a GroupId>), NoRollback> {
    let releases = &live.origin().releases;
    let concerns = |name: &GroupId| only.is_none_or(|it| it == name) && live.group(name).is_some();
    let mut revisions: BTreeMap<_, _> =
        live.groups().map(|group| (&group.group, group.revision)).collect();
    let mut went_back = false;
    let mut skipped = None;
    for release in releases.list.iter().rev() {
        let steps: Vec<_> = release.groups.iter().filter(|(name, _)| concerns(name)).collect();
        let is_whole = only.is_none() && (release.reshapes || release.end.is_some());
        if steps.is_empty() && !is_whole {
            continue;
        }
        went_back |= release.kind == Kind::Rollback;
        if release.kind != Kind::Deploy {
            for (name, step) in steps {
                if let Some(deployed) = step.restores
                    && revisions.get(name) == Some(&step.to)
                {
                    revisions.insert(name, deployed);
                }
            }
            continue;
        }
        let mut in_effect = steps.clone();
        in_effect.retain(|(name, step)| revisions.get(name) == Some(&step.to));
        // Jobs and new groups stay in a rollback, so they do not show whether there was one.
        let has_nothing_to_undo =
            in_effect.iter().all(|(name, step)| step.from.is_none() || runs_at_deploy(live, name));
        let is_undone = has_nothing_to_undo
            && (release.end.is_some() || (!is_whole && in_effect.len() < steps.len()));
        let found = (&**release, in_effect.iter().map(|(name, _)| *name).collect());
        let tries_variables = in_effect
            .iter()
            .any(|(_, step)| step.variables.is_some() && releases.is_on_trial(step));
        if is_undone {
            // Someone who has just seen a deploy fail does not mean the one before it.
            let mut ends = steps.iter().map(|(_, step)| step.end).chain([release.end]);
            let is_latest = !went_back && skipped.is_none();
            if is_latest && ends.any(|end| end == Some(End::Failed)) {
                return Err(NoRollback::RolledBack(release.number));
            }
        } else if release.refresh.is_some() && !tries_variables {
            revisions.extend(in_effect.iter().filter_map(|(name, step)| Some((*name, step.from?))));
            skipped.get_or_insert(found);
        } else if releases.list.first() == Some(release) && has_nothing_to_undo {
            return Ok(skipped.unwrap_or(found));
        } else {
            return Ok(found);
        }
    }
    skipped.ok_or(only.map_or(NoRollback::NoRelease, |group| NoRollback::NoEarlier(group.clone())))
}

/// The number with which a later rollback of `groups` has the target that one without a number has now.
pub fn rollback_number(
    observed: &ClusterState,
    live: &ClusterShape,
    groups: &[GroupId],
) -> Option<u64> {
    let (undone, _) = last_in_effect(live, groups.first()).ok()?;
    let mut before = live.origin().releases.split_after(undone.number).0.iter().rev().skip(1);
    let number =
        before.find(|release| observed.result_of(release) == Some(Outcome::Deployed))?.number;
    let by_number = restore(live, groups, Some(number)).unwrap_or_default().groups;
    let shown = restore(live, groups, None).unwrap_or_default().groups;
    shown.iter().all(|kept| by_number.contains(kept)).then_some(number)
}

/// The last revision of `group` before `release` that was rolled out whole.
fn revision_before(
    releases: &Releases,
    release: &Release,
    group: &GroupId,
) -> Option<RevisionDigest> {
    let mut from = release.groups.get(group)?.from?;
    let earlier = releases.split_after(release.number).0.iter().rev().skip(1);
    for step in earlier.filter_map(|release| release.groups.get(group)) {
        if step.to != from || !matches!(step.end, Some(End::Failed | End::Unfinished)) {
            break;
        }
        // A group whose first release never served has nothing to go back to.
        from = step.from?;
    }
    Some(from)
}
