//! Has the images of a group checked before an update or a restart stops one of its nodes. If they
//! were refused later, that node would have no successor.
//!
//! A refused update is held. A refused restart keeps waiting, and is checked again. The checks are
//! not journaled, so a new driver repeats them.

use alloc::{collections::BTreeSet, format, string::String, sync::Arc, vec::Vec};

use super::RunDecision;
use crate::{
    desired::ClusterShape,
    fold::{Fact, RolloutChange},
    hold::HoldCode,
    id::{GroupId, LogicalNodeId, RevisionDigest},
    observed::{
        ClusterState, Freeze,
        image_checks::{ImageCheck, Progress, RECHECK, Withheld},
    },
    reconcile::next_update_change,
    redact::Redacted,
    supply::{ImageVerdict, awaits_restart, replacing_groups, restarting_groups},
    time::Timestamp,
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
    let needed: BTreeSet<ImageCheck> = updates.chain(restarts).collect();
    let known = &observed.image_checks.0;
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
        (ImageCheck::Restart(_), Some(Progress::Refused { at, .. })) => {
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
    matches!(observed.image_checks.0.get(check), Some(Progress::Held))
        && observed.freeze(group, *revision).is_some_and(Freeze::is_stalled)
}

pub(super) fn explain(
    observed: &ClusterState,
    desired: &ClusterShape,
    slot: &LogicalNodeId,
) -> Option<String> {
    let (group, checks) = (&slot.group, &observed.image_checks);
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

impl ClusterState {
    /// Ends a check that [`RunDecision::CheckImages`] asked for, with a verdict for each image of
    /// its group. A group without images passes. A check that is not running is ignored.
    pub fn fold_verdicts(&mut self, check: &ImageCheck, verdicts: &[ImageVerdict], now: Timestamp) {
        if !matches!(self.image_checks.0.get(check), Some(Progress::Running(_))) {
            return;
        }
        let progress = match verdicts.iter().find(|verdict| !verdict.is_allowed()) {
            Some(refused) => Progress::Refused { why: Redacted::new(&refused.summary()), at: now },
            None => Progress::Passed,
        };
        self.set_check(check, Some(progress));
    }

    pub(super) fn begin_check(&mut self, check: &ImageCheck) {
        let last = self.image_checks.0.get(check).and_then(Progress::refusal).cloned();
        self.set_check(check, Some(Progress::Running(last)));
    }

    pub(super) fn forget_check(&mut self, check: &ImageCheck) {
        self.set_check(check, None);
    }

    pub(super) fn hold_update(
        &mut self,
        group: &GroupId,
        revision: RevisionDigest,
        begin: Option<&RolloutChange>,
        why: &Redacted,
        now: Timestamp,
    ) {
        let fail = RolloutChange::Fail { code: HoldCode::UpdateStalled, text: why.clone() };
        for change in begin.cloned().into_iter().chain([fail]) {
            let _applied = self.fold(Fact::Rollout { group: group.clone(), change }, now);
        }
        self.set_check(&ImageCheck::Update(group.clone(), revision), Some(Progress::Held));
    }

    /// Replaces the progress of `check`. Its slots are not decided again while they wait, so they
    /// are marked when that ends.
    fn set_check(&mut self, check: &ImageCheck, progress: Option<Progress>) {
        let withholds = progress.as_ref().is_some_and(Progress::withholds);
        let checks = Arc::make_mut(&mut self.image_checks);
        let before = match progress {
            Some(progress) => checks.0.insert(check.clone(), progress),
            None => checks.0.remove(check),
        };
        if !withholds && before.as_ref().is_some_and(Progress::withholds) {
            self.mark_group(check.group(), 0);
        }
    }
}
