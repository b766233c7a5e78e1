//! Decides which release a rollback returns to, and with which scope.

use alloc::vec::Vec;

use super::{
    BootEdit, Course, KeptShape, Kind, NoRollback, Outcome, Refresh, Release, Rollback, Scope,
    deploy_jobs, runs_at_deploy,
};
use crate::{desired::ClusterShape, id::GroupId, observed::ClusterState};

/// The course of reversing the open updates of `groups`. With `atomic`, their whole release goes back.
pub fn course_of_reversal(live: &ClusterShape, by: Kind, groups: &[GroupId]) -> Course {
    if !rejects_open_release(live, by, groups) {
        return Course::Aside;
    }
    let rollback = to_baseline(live, by);
    Course::Reject(rollback.map(|rollback| Rollback { reverses_update: true, ..rollback }))
}

/// The course of a rollback of `groups`, or without names of the whole run, to release `to`. Without a
/// number, it undoes the last deploy that is still in effect.
///
/// # Errors
/// Fails if there is no such release, or if no group could go back to it.
pub fn course_of_rollback(
    observed: &ClusterState,
    live: &ClusterShape,
    by: Kind,
    groups: &[GroupId],
    to: Option<u64>,
) -> Result<Course, NoRollback> {
    // The run is on its way to that release, and what waits for it is a part of it.
    let releases = &live.origin().releases;
    if releases.pending.is_some() && to == Some(releases.newest()) {
        return Ok(Course::Aside);
    }

    let rejects = rejects_open_release(live, by, groups);
    if rejects
        && to.is_none()
        && let Some(rollback) = to_baseline(live, by)
    {
        return Ok(Course::Reject(Some(rollback)));
    }

    let rollback = match to {
        Some(number) => {
            require_migrated(observed, live, number)?;
            let number = before_failed_variables(observed, live, groups, number);
            to_number(live, groups, number)?
        }
        None if groups.is_empty() => to_previous(observed, live)?,
        None => each_to_previous(observed, live, groups)?,
    };

    if rollback.scope == Scope::Everything {
        return Ok(Course::Return(rollback));
    }
    if rollback.groups.is_empty() {
        if let Some(job) = rollback.jobs.first() {
            return Err(NoRollback::OnlyJob(job.clone()));
        }
        if let Some(group) = rollback.newer.first() {
            let is_plain = groups.is_empty() && to.is_none();
            return Err(if is_plain {
                NoRollback::NoRelease
            } else {
                NoRollback::NoEarlier(group.clone())
            });
        }
    }
    Ok(if rejects { Course::Reject(Some(rollback)) } else { Course::Return(rollback) })
}

fn rejects_open_release(live: &ClusterShape, by: Kind, groups: &[GroupId]) -> bool {
    let releases = &live.origin().releases;
    let is_whole =
        groups.is_empty() || (by == Kind::AutomaticRollback && releases.baseline().is_some());
    releases.pending.is_some() && (is_whole || groups.iter().any(|name| releases.awaits(name)))
}

fn to_baseline(live: &ClusterShape, by: Kind) -> Option<Rollback> {
    let rollback = everything(live, live.origin().releases.baseline()?, u64::ne);
    Some(Rollback { drops_new_logins: by == Kind::AutomaticRollback, ..rollback })
}

/// Groups that go back wait for no job, so they would run the code of a failed migration without it.
fn require_migrated(
    observed: &ClusterState,
    live: &ClusterShape,
    number: u64,
) -> Result<(), NoRollback> {
    let releases = &live.origin().releases;
    let Some(release) = releases.get(number).filter(|release| release.kind == Kind::Deploy) else {
        return Ok(());
    };
    if observed.result_of(release) == Some(Outcome::Deployed) || number == releases.newest() {
        return Ok(());
    }

    let mut pending = deploy_jobs::pending(observed, live).into_iter();
    match pending.find(|job| releases.code_at(job, number) == releases.code_of(job)) {
        Some(job) => Err(NoRollback::Unmigrated(number, job.clone())),
        None => Ok(()),
    }
}

/// The release with the code of `number`, but without a change of `env` that has been undone.
///
/// A rollback that changes code keeps the run's variables. One that changes none can only mean them.
fn before_failed_variables(
    observed: &ClusterState,
    live: &ClusterShape,
    groups: &[GroupId],
    number: u64,
) -> u64 {
    let releases = &live.origin().releases;
    let names = live.groups().map(|group| &group.group);
    let mut names = names.filter(|name| groups.is_empty() || groups.contains(name));
    if names.all(|name| releases.code_of(name) == releases.code_at(name, number)) {
        return number;
    }

    let (until, _) = releases.split_after(number);
    let is_undone = |release: &Release| {
        release.refresh == Some(Refresh::Variables)
            && matches!(observed.result_of(release), Some(Outcome::Failed | Outcome::RolledBack))
    };
    if !releases.get(number).is_some_and(is_undone) {
        return number;
    }

    let earlier = until.iter().rfind(|release| !is_undone(release)).map(|release| release.number);
    earlier.filter(|earlier| releases.shape(*earlier).is_some()).unwrap_or(number)
}

fn to_number(live: &ClusterShape, groups: &[GroupId], number: u64) -> Result<Rollback, NoRollback> {
    let releases = &live.origin().releases;
    if releases.abandoned.iter().any(|ended| ended.release.number == number) {
        return Err(NoRollback::Unapplied(number));
    }
    releases.get(number).ok_or(NoRollback::Unknown(number))?;

    // The shapes of restarts and changes of `env` are dropped early. The next one has the same code.
    let (_, later) = releases.split_after(number);
    let refreshes = later.iter().take_while(|release| release.refresh.is_some());
    let mut alike = [number].into_iter().chain(refreshes.map(|release| release.number));
    if groups.is_empty()
        && let Some(kept) = alike.find_map(|number| whole_shape(live, number))
    {
        let mut rollback = everything(live, kept, u64::ne);

        // The groups of an `env set` have the same code, but maybe other variables.
        let since = releases.list.iter().skip_while(|release| release.number != number);
        for (name, step) in since.flat_map(|release| &release.groups) {
            if step.variables.as_ref().is_some_and(|edit| *edit != BootEdit::default()) {
                rollback.groups.insert(name.clone(), number);
            }
        }
        return Ok(rollback);
    }

    let mut rollback = Rollback { release: number, ..Rollback::default() };
    for group in live.groups().filter(|group| groups.is_empty() || groups.contains(&group.group)) {
        let name = &group.group;
        if let Some(next) = later.iter().find_map(|release| release.groups.get(name)) {
            add(&mut rollback, live, name, next.from.and(Some(number)));
        }
    }
    Ok(rollback)
}

fn to_previous(observed: &ClusterState, live: &ClusterShape) -> Result<Rollback, NoRollback> {
    let undone = last_in_effect(observed, live, None)?;
    let names: Vec<_> = undone.groups.keys().filter(|name| runs(live, undone, name)).collect();
    let has_only_jobs = !undone.reshapes && names.iter().all(|name| runs_at_deploy(live, name));

    let mut rollback = Rollback { release: undone.parent.unwrap_or(0), ..Rollback::default() };
    if !has_only_jobs && let Some(kept) = undone.parent.and_then(|parent| whole_shape(live, parent))
    {
        // A group that was rolled back by itself must not get the code again that it has left.
        rollback = everything(live, kept, u64::gt);
        rollback.groups.extend(names.into_iter().map(|name| (name.clone(), kept.release)));
        return Ok(rollback);
    }

    for name in names {
        add(&mut rollback, live, name, undone.groups.get(name).and_then(|step| step.parent));
    }
    Ok(rollback)
}

fn each_to_previous(
    observed: &ClusterState,
    live: &ClusterShape,
    groups: &[GroupId],
) -> Result<Rollback, NoRollback> {
    let mut rollback = Rollback::default();
    for name in groups {
        let undone = last_in_effect(observed, live, Some(name))?;
        let parent = undone.groups.get(name).and_then(|step| step.parent);
        rollback.release = rollback.release.max(parent.unwrap_or(0));
        add(&mut rollback, live, name, parent);
    }
    Ok(rollback)
}

fn whole_shape(live: &ClusterShape, number: u64) -> Option<&KeptShape> {
    live.origin().releases.shape(number).filter(|kept| !kept.has_only_code)
}

/// The return to all of `kept`. `goes_back` gets the deploy whose code a group has, and the one that it had.
fn everything(
    live: &ClusterShape,
    kept: &KeptShape,
    goes_back: fn(&u64, &u64) -> bool,
) -> Rollback {
    let releases = &live.origin().releases;
    let release = kept.release;

    let mut rollback = Rollback { release, scope: Scope::Everything, ..Rollback::default() };
    for name in live.groups().map(|group| &group.group) {
        if !goes_back(&releases.code_of(name), &releases.code_at(name, release)) {
            continue;
        }
        if runs_at_deploy(live, name) {
            rollback.jobs.push(name.clone());
        } else {
            rollback.groups.insert(name.clone(), release);
        }
    }
    rollback
}

/// Lets `name` go back to its code of release `number`. That is `None` if it had none before.
fn add(rollback: &mut Rollback, live: &ClusterShape, name: &GroupId, number: Option<u64>) {
    let Some(number) = number else {
        rollback.newer.push(name.clone());
        return;
    };

    let revision = live.origin().releases.step_at(name, number).map(|step| step.to);
    if revision == live.group(name).map(|group| group.revision) {
        return;
    }

    if runs_at_deploy(live, name) {
        rollback.jobs.push(name.clone());
    } else {
        rollback.groups.insert(name.clone(), number);
    }
}

/// True if the group `name` still has what the deploy `release` has given it.
fn runs(live: &ClusterShape, release: &Release, name: &GroupId) -> bool {
    let Some((last, step)) = live.origin().releases.last_of(name) else { return false };
    live.group(name).is_some() && (last.number == release.number || step.code == release.number)
}

/// The release that a rollback undoes: the last deploy whose code `only`, or any group, still runs.
///
/// A change of variables counts only while it is unfinished, and a restart if there is nothing else.
pub(super) fn last_in_effect<'a>(
    observed: &ClusterState,
    live: &'a ClusterShape,
    only: Option<&GroupId>,
) -> Result<&'a Release, NoRollback> {
    let releases = &live.origin().releases;
    let base = releases.list.last().map(|last| last.base);
    let concerns =
        |name: &&GroupId| only.is_none_or(|only| only == *name) && live.group(name).is_some();
    let mut restart = None;
    let mut is_latest = true;

    for release in releases.list.iter().rev() {
        let names: Vec<_> = release.groups.keys().filter(concerns).collect();
        if names.is_empty() && only.is_some() {
            continue;
        }
        if release.kind != Kind::Deploy {
            is_latest &= release.kind == Kind::AutomaticRollback;
            continue;
        }

        let result = observed.result_of(release);
        let running: Vec<_> = names.iter().filter(|name| runs(live, release, name)).collect();
        let has_code_to_undo = running.iter().any(|name| {
            release.groups.get(**name).is_some_and(|step| step.from.is_some())
                && !runs_at_deploy(live, name)
        });
        let has_shape_to_undo = only.is_none() && release.reshapes && base == Some(release.number);

        match release.refresh {
            None if has_code_to_undo || has_shape_to_undo => return Ok(release),
            Some(Refresh::Variables) if has_code_to_undo && result.is_none() => return Ok(release),
            Some(Refresh::Restart) if has_code_to_undo => restart = restart.or(Some(&**release)),
            None | Some(Refresh::Variables | Refresh::Restart) => {}
        }

        // Someone who has just seen a deploy fail does not mean the one before it.
        if is_latest && !has_code_to_undo && result == Some(Outcome::Failed) {
            return Err(NoRollback::RolledBack(release.number));
        }
        is_latest &= names.is_empty();

        // It has only jobs and new groups. The caller says why those stay, or removes the groups.
        let is_intact = !names.is_empty()
            && running.len() == names.len()
            && !matches!(result, Some(Outcome::Failed | Outcome::RolledBack));
        if release.refresh.is_none() && is_intact {
            return Ok(restart.filter(|_| release.parent.is_none()).unwrap_or(release));
        }
    }
    restart.ok_or(only.map_or(NoRollback::NoRelease, |group| NoRollback::NoEarlier(group.clone())))
}
