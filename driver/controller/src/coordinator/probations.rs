//! Folds the answers that visitors got, and rolls back a finished release that fails them.

use checkpoint::store::Commit;
use driver_protocol::Edit;
use reconciler_core::{
    desired::ClusterShape,
    id::GroupId,
    observed::{answers::Reading, gateways::Machine},
    reconcile::{ErrorComparison, ErrorVerdict},
    redact::Redacted,
    release::probation::{self, Step},
    run_record::{Probation, RunFact},
    time::Timestamp,
};

use super::state::Controller;

impl Controller {
    pub fn errors_of(&self, group: &GroupId) -> Option<ErrorComparison> {
        ErrorComparison::of(&self.cluster, self.shape(), group)
    }

    /// The release of `group` that is about to be rolled back, and why. It has no output of a node.
    pub(super) fn cause_of_rollback(&self, group: &GroupId) -> String {
        let last = self.shape().origin().releases.last_of(group);
        let release = last
            .map_or("the update".to_owned(), |(release, _)| format!("release {}", release.number));
        match self.errors_of(group).filter(|errors| errors.proven == ErrorVerdict::Worse) {
            Some(errors) => format!("{release} failed in {group}: {errors}"),
            None => {
                format!("{release} failed in {group}: new nodes failed or did not become ready")
            }
        }
    }

    /// Returns true if a pass is needed.
    pub fn fold_answers(&mut self, machine: &Machine, group: &GroupId, reading: Reading) -> bool {
        let is_worse = |errors: ErrorComparison| errors.proven == ErrorVerdict::Worse;
        let was_worse = self.errors_of(group).is_some_and(is_worse);
        let at = reading.asked_at;
        self.cluster.fold_answers(machine, group, reading);
        let has_changed = self.errors_of(group).is_some_and(is_worse) != was_worse;
        if has_changed {
            self.cluster.mark_group(group, 0);
        }
        has_changed || probation::next_step(&self.cluster, self.shape(), group, at).is_some()
    }

    /// Call it before the end of the group's update is folded.
    pub(super) fn begin_probation(&mut self, group: &GroupId, now: Timestamp) {
        let probation = probation::after_update(&self.cluster, self.shape(), group, now);
        self.cluster.fold_run_record(RunFact::Probation(group.clone(), probation));
    }

    /// Call it once the release that replaces `old` is recorded.
    pub(super) fn begin_probations_without_update(&mut self, old: &ClusterShape, now: Timestamp) {
        for group in old.services().map(|(_, service)| &service.group) {
            if let Some(new) =
                probation::without_update(&self.cluster, old, self.shape(), group, now)
            {
                self.cluster.fold_run_record(RunFact::Probation(group.clone(), Some(new)));
            }
        }
    }

    /// Takes one step that is due, and returns its commit.
    pub fn follow_probations(&mut self, now: Timestamp) -> Option<Commit> {
        if !self.is_driving() || self.shutdown().is_some() {
            return None;
        }
        let probations = &self.cluster.run_record().probations;
        let (group, step) = probations.keys().find_map(|group| {
            Some((group.clone(), probation::next_step(&self.cluster, self.shape(), group, now)?))
        })?;
        let known = probations.get(&group).copied();
        let cause = self.cause_of_rollback(&group);
        if matches!(step, Step::RollBack { .. }) {
            self.cluster.keep_answers(&group);
        }

        let next = if let Step::Set(next) = step { Some(next) } else { None };
        self.cluster.fold_run_record(RunFact::Probation(group.clone(), next));
        let Step::RollBack { groups, errors } = step else {
            return Some(Commit { at: now, ..Commit::default() });
        };
        let why = format!("the update has failed within `judge_for`: {errors}");
        let who = format!("the driver (automatic rollback of {group}: {why})");
        match self.confirm_own(&Edit::Restore { groups, to: None }.into(), who, now) {
            Ok(mut commit) => {
                self.recorder.notifications.explain_rollbacks(&cause);
                self.desired.note_failed_updates([(group, Redacted::new(&why))], &mut commit);
                Some(commit)
            }
            Err(refusal) => {
                let text = format!(
                    "{group} fails its visitors, and cannot be rolled back: {}",
                    refusal.message
                );
                let rest = known.map(|known| Probation { may_roll_back: false, ..known });
                self.cluster.fold_run_record(RunFact::Probation(group, rest));
                Some(self.record_event("release", &text, now))
            }
        }
    }
}
