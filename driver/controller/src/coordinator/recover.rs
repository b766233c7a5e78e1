//! Rolls back failed updates and handed-off operations, and releases holds.

use std::collections::BTreeMap;

use checkpoint::store::Commit;
use driver_operations::{
    handoff::{HandoffBlocker, ambiguous_slot},
    release_hold::ReleaseTarget,
    rollback::Check,
};
use driver_protocol::{Edit, RecoveryVerb, Refusal, ReleaseView};
use reconciler_core::{
    desired::Probe,
    effect::Inspection,
    fold::Fact,
    hold::HoldCode,
    id::{AttemptId, GroupId, LogicalNodeId, PlanHash},
    observed::ProbeAnswer,
    reconcile::RolloutChange,
    redact::Redacted,
    release::{
        failed_release, going_back_together, jobs_released_with, runs_at_deploy, without_pending,
    },
    saga,
    time::Timestamp,
    tree::CollectTree as _,
};

use super::state::Controller;

impl Controller {
    /// Adds the other groups of a release that has failed to the `failed` updates.
    pub(super) fn add_atomic_failures(&self, failed: &mut Vec<(GroupId, Redacted)>) {
        let updated = failed.first().map(|(group, _)| group);
        let Some(cause) = updated.or_else(|| failed_release(&self.cluster, self.shape())) else {
            return;
        };
        let why =
            Redacted::new(&format!("it was deployed together with `{cause}`, which has failed"));
        let cause = cause.clone();
        let nodes = self.cluster.group(&cause).into_iter().flat_map(|seen| seen.records());
        let held = nodes.filter_map(|node| node.hold.as_ref()).map(|hold| hold.text.clone()).next();
        let own = held.unwrap_or_else(|| Redacted::new("it did not become ready"));

        for kept in going_back_together(&self.cluster, self.shape()) {
            if failed.iter().all(|(group, _)| *group != kept.group) {
                let reason = if kept.group == cause { &own } else { &why };
                failed.push((kept.group.clone(), reason.clone()));
            }
        }

        // A job stays on hold and so reports itself. A new group is removed with its hold.
        let is_reported =
            failed.iter().any(|(group, _)| *group == cause || runs_at_deploy(self.shape(), &cause));
        if !is_reported && self.shape().origin().releases.baseline().is_some() {
            failed.push((cause, own));
        }
    }

    /// Lets the next pass roll back the code alone, because the rest of the earlier shape is refused.
    fn give_up_baseline(&mut self, refusal: &Refusal, now: Timestamp) -> Commit {
        let text = format!(
            "cannot restore the groups and routes from before the release: {}",
            refusal.message
        );
        let mut commit = self.record_event("release", &text, now);
        self.desired.set_aside(without_pending(self.shape()), &mut commit);
        self.mark_all();
        commit
    }

    /// Rolls back the `failed` updates, and the scheduled jobs of their releases, under a plan that
    /// the driver confirms itself.
    ///
    /// The updates stay failed until the commit is durable, so the next driver repeats the rollback
    /// after a crash. If a rollback is impossible, returns the facts that hold the groups instead.
    pub fn roll_back_updates(
        &mut self,
        failed: &[(GroupId, Redacted)],
        now: Timestamp,
    ) -> Result<Commit, Vec<Fact>> {
        let reasons = failed.iter().map(|(group, text)| format!("{group}: {text}"));
        let who = format!(
            "the driver (automatic rollback of {})",
            reasons.collect::<Vec<_>>().join("; ")
        );
        let groups = || failed.iter().map(|(group, _)| group.clone());
        let mut all: BTreeMap<_, _> = failed.iter().cloned().collect_tree();
        for group in groups() {
            let why = format!("it was deployed together with `{group}`, whose update has failed");
            for job in jobs_released_with(self.shape(), &group) {
                all.entry(job.group.clone()).or_insert_with(|| Redacted::new(&why));
            }
        }
        let mut returning: Vec<_> = all.keys().cloned().collect();
        let baseline = self.shape().origin().releases.baseline().map(|kept| kept.shape.clone());
        if let Some(earlier) = &baseline {
            let together = going_back_together(&self.cluster, self.shape());
            returning.retain(|name| {
                let has_target =
                    self.cluster.rollout(name).is_some_and(|update| update.prior.is_some())
                        || together.iter().any(|kept| kept.group == *name);
                has_target && earlier.group(name).is_some()
            });
        }
        if reconciler_core::release::tries_only_variables(&self.cluster, self.shape()) {
            all.clear();
        }

        // With `atomic`, the groups behind the first one may be healthy.
        let first = failed.first().map(|(group, _)| group);
        let culprit = failed_release(&self.cluster, self.shape()).or(first);
        let cause = culprit.map(|group| self.cause_of_rollback(group)).unwrap_or_default();
        groups().for_each(|group| self.cluster.keep_answers(&group));

        let result = self.confirm_own(&Edit::Rollback { groups: returning }.into(), who, now);
        self.recorder.notifications.explain_rollbacks(&cause);
        if let (Err(refusal), Some(_)) = (&result, baseline) {
            return Ok(self.give_up_baseline(refusal, now));
        }
        let mut commit = result.map_err(|refusal| {
            let text = format!("the update failed and cannot be rolled back: {}", refusal.message);
            let (code, text) = (HoldCode::UpdateStalled, Redacted::new(&text));
            let hold = |group| Fact::Rollout {
                group,
                change: RolloutChange::Fail { code, text: text.clone() },
            };
            groups().map(hold).collect::<Vec<_>>()
        })?;
        self.desired.note_failed_updates(all, &mut commit);
        Ok(commit)
    }

    /// Starts the handoff of `group` if it is new, and returns the attempts to inspect first.
    pub fn begin_handoff(&mut self, group: &GroupId) -> Vec<(LogicalNodeId, AttemptId)> {
        self.operations.begin_handoff(&self.cluster, group)
    }

    /// Rolls back the handed-off operation of `group`. If that is impossible, returns the fact that
    /// holds the group, unless it is already held for that reason.
    pub fn roll_back_handoff(
        &mut self,
        group: &GroupId,
        now: Timestamp,
    ) -> Result<Commit, Option<Box<Fact>>> {
        let result = self.try_roll_back(group, now);
        result.map_err(|blocker| {
            self.operations.block_handoff(&self.cluster, group, blocker).map(Box::new)
        })
    }

    fn try_roll_back(&mut self, group: &GroupId, now: Timestamp) -> Result<Commit, HandoffBlocker> {
        let state = self.cluster.group(group).map(AsRef::as_ref);
        if let Some(reason) = saga::left_to_person(state, self.cluster.rollout(group)) {
            return Err(HandoffBlocker::NeedsOperator(reason.code, reason.text));
        }
        let Some(operation) = self.operations.of(group) else { return Ok(Commit::default()) };
        let who = format!("the driver (handoff of operation {operation})");
        let edit = Edit::Recover { operation, verb: RecoveryVerb::Rollback };
        self.confirm_own(&edit.into(), who, now).map_err(|refusal| {
            match ambiguous_slot(&self.cluster, group) {
                Some(_) => HandoffBlocker::Ambiguous(refusal.message),
                None => HandoffBlocker::NeedsOperator(HoldCode::HandedOver, refusal.message),
            }
        })
    }

    /// Passes an inspection to the handoffs and rollbacks that wait for it. Returns true if a pass
    /// is needed.
    pub fn note_inspection(
        &mut self,
        target: &(LogicalNodeId, AttemptId),
        inspection: &Inspection,
        now: Timestamp,
    ) -> bool {
        self.operations.note_inspected(target);
        let check = Check { slot: target.0.clone(), attempt: target.1, probe: None };
        let record = self.cluster.record(&target.0).and_then(|it| it.of_attempt(target.1));
        let Some(record) = record else { return false };
        self.operations.note_report(&record.spec.provider, inspection);
        self.operations.check_inspected(&check, &record.spec.provider, inspection, now)
    }

    /// Passes a probe result to the rollback that waits for it. Returns true if a pass is needed.
    pub fn note_probe(
        &mut self,
        check: &Check,
        probe: &Probe,
        answer: &ProbeAnswer,
        now: Timestamp,
    ) -> bool {
        self.operations.check_probed(check, probe, answer, now)
    }

    /// Describes the holds on `subject`, and ends them if `confirm` is their hash.
    pub fn release(
        &mut self,
        subject: &ReleaseTarget,
        confirm: Option<PlanHash>,
        now: Timestamp,
    ) -> Result<(ReleaseView, Option<Commit>), Refusal> {
        let view = self.state().check_release(subject, confirm)?;
        if !view.released {
            return Ok((view, None));
        }
        let mut commit = Commit { at: now, ..Commit::default() };
        let (operations, mut cx) = self.operations_mut();
        operations.release_holds(&mut cx, subject, &view, &mut commit);
        // The release and the records that it changed are one commit, so the reply covers both.
        let changed: Vec<_> = self.cluster.take_dirty().iter().collect();
        self.write_changes(&changed, self.is_driving(), &mut commit);
        self.worklist.extend(changed);
        Ok((view, Some(commit)))
    }
}
