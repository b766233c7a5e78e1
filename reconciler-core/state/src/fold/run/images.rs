//! Records the progress of supply checks.

use alloc::sync::Arc;

use crate::{
    fold::{Fact, RolloutChange},
    hold::HoldCode,
    id::{GroupId, RevisionDigest},
    observed::{
        ClusterState,
        image_checks::{ImageCheck, Progress},
    },
    redact::Redacted,
    supply::ImageVerdict,
    time::Timestamp,
};

impl ClusterState {
    /// Ends a check that `RunDecision::CheckImages` asked for, with a verdict for each image of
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
