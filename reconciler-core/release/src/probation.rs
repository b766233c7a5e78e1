//! Goes on judging an update after it has finished.
//!
//! On a quiet site, or with `sticky`, visitors meet the new nodes only after the old ones are gone. A
//! release that then fails them is a problem. With `judge_for` it is rolled back, if the gateway's own
//! requests confirm the failure and no migration has run.

use alloc::vec::Vec;

use super::{Kind, loosened_login};
use crate::{
    desired::{ClusterShape, OnFailure, problem::ProblemKind},
    id::{GroupId, RevisionDigest},
    observed::ClusterState,
    reconcile::{ErrorComparison, ErrorVerdict, has_visitors, judging},
    run_record::{Probation, Update},
    time::{Millis, Timestamp},
};

/// The least length of a probation.
const USUAL: Millis = Millis::from_secs(15 * 60);
/// Its length if too few requests come.
const LONGEST: Millis = Millis::from_secs(24 * 3_600);

/// The next step of a probation.
#[derive(Clone, Debug)]
pub enum Step {
    /// It changes.
    Set(Probation),
    /// Nothing is compared any more.
    End,
    /// The release has failed.
    RollBack {
        /// The groups that go back. Without any, the whole release does.
        groups: Vec<GroupId>,
        /// The reason.
        errors: ErrorComparison,
    },
}

/// The probation that follows the open update of `group`, if that finishes `now`.
pub fn after_update(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
    now: Timestamp,
) -> Option<Probation> {
    let open = observed.rollout(group)?;
    let earlier = observed.run_record().probations.get(group).copied();
    let update = Update { target: open.target, since: open.since };
    match (judging(observed, desired, group), earlier) {
        // A failed update has returned to the revision that was on probation.
        (None, Some(earlier)) if earlier.update.target == open.target => Some(earlier),
        (judging, _) => {
            let prior = judging.map(|it| it.prior).or_else(|| overruled_rollback(desired, group));
            following(earlier, update, prior, open.hooked.is_none(), now)
        }
    }
}

/// The target of the rollback that the last deploy has cut short. That deploy may only return to the
/// nodes that have just failed, so that its update was not judged.
fn overruled_rollback(desired: &ClusterShape, group: &GroupId) -> Option<RevisionDigest> {
    let all = desired.origin().releases.list.iter().rev();
    let mut steps = all.filter_map(|release| Some((release.kind, release.groups.get(group)?.to)));
    let ((last, _), (before, target)) = steps.next().zip(steps.next())?;
    (last == Kind::Deploy && before != Kind::Deploy && has_visitors(desired, group))
        .then_some(target)
}

/// The problem of a failing release ends only if its successor, even a rollback, is as good as the one
/// before both. A rollback to that very release is compared with its own earlier answers, because a
/// migration may have broken it too.
fn following(
    earlier: Option<Probation>,
    update: Update,
    prior: Option<RevisionDigest>,
    may_roll_back: bool,
    ended_at: Timestamp,
) -> Option<Probation> {
    match earlier.filter(|earlier| earlier.has_failed) {
        Some(failed) => Some(Probation { update, ended_at, may_roll_back: false, ..failed }),
        None => {
            Some(Probation { update, prior: prior?, ended_at, may_roll_back, has_failed: false })
        }
    }
}

/// A sleeping group has no update, so its probation begins with the change from `old` to `new`.
pub fn without_update(
    observed: &ClusterState,
    old: &ClusterShape,
    new: &ClusterShape,
    group: &GroupId,
    now: Timestamp,
) -> Option<Probation> {
    let (before, after) = (old.group(group)?, new.group(group)?);
    if before.revision == after.revision
        || before.count.min(after.count) > 0
        || old.origin().down
        || !has_visitors(new, group)
    {
        return None;
    }
    let earlier = observed.run_record().probations.get(group).copied();
    let prior = (!new.origin().releases.goes_back(group)).then_some(before.revision);
    following(earlier, Update { target: after.revision, since: now }, prior, true, now)
}

fn is_reported(observed: &ClusterState, group: &GroupId) -> bool {
    let mut problems = observed.run_record().problems.iter();
    problems.any(|problem| {
        problem.kind == ProblemKind::ReleaseFailing && problem.group.as_ref() == Some(group)
    })
}

/// The groups to roll back for `group`. `None` if that is left to a person.
fn undone_with(desired: &ClusterShape, group: &GroupId) -> Option<Vec<GroupId>> {
    let releases = &desired.origin().releases;
    let (release, _) = releases.last_of(group)?;
    let earlier = releases.shape(release.parent?).filter(|kept| !kept.has_only_code)?;
    // The secrets from before a restart or an `env set` are gone.
    if !release.is_plain_deploy()
        || desired.group(group)?.policy.update.on_failure == OnFailure::Hold
    {
        return None;
    }
    if releases.list.last()?.number == release.number {
        return Some(Vec::new());
    }
    // Later releases of other groups stay, and so do the routes.
    let is_safe = releases.pending.is_none() && loosened_login(&earlier.shape, desired).is_none();
    is_safe.then(|| Vec::from([group.clone()]))
}

/// The time until which the finished update of `group` is rolled back if it turns out worse.
pub fn rolls_back_until(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
) -> Option<Timestamp> {
    let probation = observed.run_record().probations.get(group)?;
    if !probation.may_roll_back || observed.rollout(group).is_some() {
        return None;
    }
    judging(observed, desired, group).filter(|judging| judging.rechecks)?;
    undone_with(desired, group)?;
    Some(probation.ended_at.after(desired.settings(group)?.judge_for?))
}

/// The step that is due for the probation of `group`.
pub fn next_step(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
    now: Timestamp,
) -> Option<Step> {
    let probation = *observed.run_record().probations.get(group)?;
    if desired.origin().down {
        // The gateways forget the old figures, but the release can still become a problem.
        return probation
            .may_roll_back
            .then_some(Step::Set(Probation { may_roll_back: false, ..probation }));
    }
    let is_outdated = |wanted| {
        observed.group(group).is_some_and(|seen| seen.records().any(|node| node.revision != wanted))
    };
    // The end of the next update decides.
    if observed.rollout(group).is_some()
        || desired.group(group).is_some_and(|spec| is_outdated(spec.revision))
    {
        return None;
    }
    let Some(errors) = ErrorComparison::of(observed, desired, group) else {
        return Some(Step::End);
    };
    if errors.proven == ErrorVerdict::Worse
        && rolls_back_until(observed, desired, group) >= Some(now)
    {
        return Some(Step::RollBack { groups: undone_with(desired, group)?, errors });
    }
    let is_in_doubt = errors.verdict == ErrorVerdict::Suspect || errors.new.requests == 0;
    let is_failing = errors.verdict == ErrorVerdict::Worse;
    let has_failed = is_failing || (probation.has_failed && is_in_doubt);
    if has_failed != probation.has_failed {
        return Some(Step::Set(Probation { has_failed, ..probation }));
    }
    let least = desired.settings(group).and_then(|own| own.judge_for).unwrap_or(USUAL);
    let length = if errors.is_cleared() { least.max(USUAL) } else { least.max(LONGEST) };
    // A new driver must not end a problem before it has the counts.
    let awaits_counts =
        observed.gateways().readings(group).next().is_none() && is_reported(observed, group);
    (now.since(probation.ended_at) > length && !awaits_counts && !is_failing).then_some(Step::End)
}
