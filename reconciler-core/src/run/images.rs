//! Has the images of a group checked before an update or a restart stops one of its nodes. If they
//! were refused later, that node would have no successor.
//!
//! A refused update is held. A refused restart keeps waiting, and is checked again. The checks are
//! not journaled, so a new driver repeats them.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    sync::Arc,
    vec::Vec,
};

use super::RunDecision;
use crate::{
    desired::ClusterShape,
    fold::{Fact, RolloutChange},
    hold::HoldCode,
    id::{GroupId, LogicalNodeId, RevisionDigest},
    observed::{ClusterState, Freeze},
    reconcile::next_update_change,
    redact::Redacted,
    supply::{ImageVerdict, awaits_restart, replacing_groups, restarting_groups},
    time::{Millis, Timestamp},
};

/// The delay before an image that holds up a restart is checked again.
const RECHECK: Millis = Millis::from_secs(10);

/// A check of the images of one group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ImageCheck {
    /// Before an update or a rollback to this revision. No slot of the group takes a step meanwhile.
    Update(GroupId, RevisionDigest),
    /// Before a restart. The ready nodes that it has not reached keep running meanwhile.
    Restart(GroupId),
}

impl ImageCheck {
    /// The group whose images are checked.
    pub const fn group(&self) -> &GroupId {
        match self {
            Self::Update(group, _) | Self::Restart(group) => group,
        }
    }
}

#[derive(Clone, Debug)]
enum Progress {
    /// The verdicts are awaited. A check that is repeated keeps the last refusal.
    Running(Option<Redacted>),
    Refused {
        why: Redacted,
        at: Timestamp,
    },
    /// The refusal has become the hold of the update.
    Held,
    Passed,
}

impl Progress {
    const fn withholds(&self) -> bool {
        matches!(self, Self::Running(_) | Self::Refused { .. })
    }

    const fn refusal(&self) -> Option<&Redacted> {
        match self {
            Self::Running(last) => last.as_ref(),
            Self::Refused { why, .. } => Some(why),
            Self::Held | Self::Passed => None,
        }
    }
}

/// The slots of a group that wait for a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Withheld {
    /// All that have a step to take.
    All,
    /// Those that await a restart.
    Restarts,
}

/// The checks of the updates and restarts in progress.
#[derive(Clone, Debug, Default)]
pub(crate) struct ImageChecks(BTreeMap<ImageCheck, Progress>);

impl ImageChecks {
    /// The slots of `group` that wait, where `desired` has its revision.
    pub(crate) fn withheld(&self, desired: &ClusterShape, group: &GroupId) -> Option<Withheld> {
        if self.0.is_empty() {
            return None;
        }
        let withholds = |check| self.0.get(&check).is_some_and(Progress::withholds);
        if withholds(ImageCheck::Update(group.clone(), desired.group(group)?.revision)) {
            return Some(Withheld::All);
        }
        withholds(ImageCheck::Restart(group.clone())).then_some(Withheld::Restarts)
    }

    pub(super) fn next_due(&self) -> Option<Timestamp> {
        let due = |entry: (&ImageCheck, &Progress)| match entry {
            (ImageCheck::Restart(_), Progress::Refused { at, .. }) => Some(at.after(RECHECK)),
            (_, Progress::Refused { at, .. }) => Some(*at),
            (_, Progress::Running(_) | Progress::Held | Progress::Passed) => None,
        };
        self.0.iter().filter_map(due).min()
    }
}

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
