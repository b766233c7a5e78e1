//! Has the images of a group checked before an update or a restart stops one of its nodes. If they
//! were refused later, that node would have no successor.
//!
//! A refused update is held. A refused restart keeps waiting, and is checked again. The checks are
//! not journaled, so a new driver repeats them.

use alloc::{collections::BTreeSet, format, string::String, vec::Vec};

use super::RunDecision;
use crate::{
    desired::ClusterShape,
    fold::RolloutChange,
    id::LogicalNodeId,
    observed::{
        ClusterState, Freeze,
        image_checks::{ImageCheck, Progress, RECHECK, Withheld},
    },
    reconcile::next_update_change,
    supply::{awaits_restart, replacing_groups, restarting_groups},
    time::Timestamp,
    util::tree::CollectTree as _,
};

pub(super) fn decide(
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
) -> Vec<RunDecision> {
    let updates = replacing_groups(observed, desired)
        .map(|group| ImageCheck::Update(group.group.clone(), group.revision));
    let restarts =
        restarting_groups(observed, desired).map(|group| ImageCheck::Restart(group.group.clone()));
    let needed: BTreeSet<ImageCheck> = updates.chain(restarts).collect_tree();
    let known = &observed.image_checks().0;
    let over = known.keys().filter(|check| !needed.contains(check) && !holds(observed, check));
    let mut decisions: Vec<_> = over.cloned().map(RunDecision::ForgetCheck).collect();
    decisions.extend(needed.into_iter().filter_map(|check| match (&check, known.get(&check)) {
        // An update that is needed again has been released.
        (_, None | Some(Progress::Held)) => Some(RunDecision::CheckImages(check)),
        (_, Some(Progress::Running(_) | Progress::Passed)) => None,
        (ImageCheck::Update(group, revision), Some(Progress::Refused { why, .. })) => {
            let begin = next_update_change(observed, desired, group, now)
                .filter(|change| matches!(change, RolloutChange::Begin { .. }));
            let (group, revision, why) = (group.clone(), *revision, why.clone());
            Some(RunDecision::HoldUpdate { group, revision, begin, why })
        }
        // A restart.
        (_, Some(Progress::Refused { at, .. })) => {
            // A clock that went back must not prolong the delay.
            let is_due = !(*at..at.after(RECHECK)).contains(&now);
            is_due.then_some(RunDecision::CheckImages(check))
        }
    }));
    decisions
}

/// True if the refusal of `check` is the reason that its group is held.
fn holds(observed: &ClusterState, check: &ImageCheck) -> bool {
    let ImageCheck::Update(group, revision) = check else { return false };
    matches!(observed.image_checks().0.get(check), Some(Progress::Held))
        && observed.freeze(group, *revision).is_some_and(Freeze::is_stalled)
}

pub(super) fn explain(
    observed: &ClusterState,
    desired: &ClusterShape,
    slot: &LogicalNodeId,
) -> Option<String> {
    let (group, checks) = (&slot.group, observed.image_checks());
    if holds(observed, &ImageCheck::Update(group.clone(), desired.group(group)?.revision)) {
        return Some(format!("holds the update; `levelhead release {group}` checks again"));
    }
    if checks.withheld(desired, group)? == Withheld::All {
        return Some("the update continues once its images have passed".into());
    }
    let progress = checks.0.get(&ImageCheck::Restart(group.clone()))?;
    awaits_restart(observed, desired, slot).then(|| match progress.refusal() {
        Some(why) => format!("the restart waits, and is checked again every {RECHECK}: {why}"),
        None => "the restart continues once its images have passed".into(),
    })
}
