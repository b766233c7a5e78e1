//! Writes the results of steps, and marks the steps that block a rollback.
//!
//! A hold that concerns a rollback puts its checkpoint on the step that caused it, or else on the
//! slot's last step. When the hold ends, the step gets its previous checkpoint back.

use std::collections::{BTreeMap, BTreeSet};

use checkpoint::{
    model::{
        event::Subject,
        step::{StepRow, StepWrite},
    },
    store::Commit,
};
use reconciler_core::{
    checkpoint::{StepCheckpoint, StepMark},
    effect::ActionKind,
    fold::Settlement,
    hold::HoldCode,
    id::{GroupId, LogicalNodeId, OperationId, StepId},
    observed::{GroupState, NodeRecord, Pending},
    saga::{audit, failed_inverse, hold_mark},
    time::Timestamp,
    tree::CollectTree as _,
};

use crate::{
    observed::group_hold,
    table::{OperationContext, Operations},
};

/// A step whose result is not known yet.
#[derive(Clone, Debug)]
struct Sent {
    slot: LogicalNodeId,
    operation: OperationId,
    action: ActionKind,
    /// True if this driver sent it as part of a rollback.
    is_inverse: bool,
}

/// The steps whose results are not known yet.
#[derive(Clone, Debug, Default)]
pub struct SentSteps(BTreeMap<StepId, Sent>);

impl SentSteps {
    /// The steps that an earlier driver left open.
    pub(crate) fn of(records: &[NodeRecord]) -> Self {
        let sent = records.iter().flat_map(NodeRecord::attempts).filter_map(|one| {
            let pending = one.pending.as_ref().map(|it| (it.step, it.operation, it.command));
            let ambiguous = one.ambiguity.as_ref().map(|it| (it.step, it.operation, it.command));
            let (step, operation, action) = pending.or(ambiguous)?;
            Some((step, Sent { slot: one.slot.clone(), operation, action, is_inverse: false }))
        });
        Self(sent.collect_tree())
    }

    /// Notes a step that is being sent.
    pub(crate) fn note(&mut self, slot: &LogicalNodeId, pending: &Pending, is_inverse: bool) {
        let (operation, action) = (pending.operation, pending.command);
        self.0.insert(pending.step, Sent { slot: slot.clone(), operation, action, is_inverse });
    }
}

/// A step with the result that it has when no hold marks it.
type Step = (LogicalNodeId, StepWrite);

/// The steps of one operation that a hold may mark.
#[derive(Clone, Debug, Default)]
pub struct StepLog {
    /// The last finished step of each slot.
    last: BTreeMap<LogicalNodeId, StepWrite>,
    /// The first hook that completed.
    hook: Option<Step>,
    /// The first step whose journaled inverse is wrong.
    mismatch: Option<Step>,
    /// The steps that are marked now.
    marked: Vec<StepWrite>,
}

impl StepLog {
    /// Rebuilds the log from the journaled steps of an operation.
    pub(crate) fn of(rows: &[StepRow]) -> Self {
        let mismatch = audit(rows.iter().map(StepRow::written)).err().map(|broken| broken.step);
        let mut log = Self::default();
        for row in rows {
            let Ok(StepCheckpoint { mark, .. }) = row.checkpoint else { continue };
            let unmarked = match (mark.is_of_hold(), &row.failure) {
                (false, _) => mark,
                (true, None) => StepMark::Verified,
                (true, Some(_)) => StepMark::CancelledNoEffect,
            };
            let write = StepWrite {
                step: row.step,
                mark: unmarked,
                failure: row.failed(),
                result: row.result.clone(),
                finished_at: row.finished_at,
            };
            if mark.is_of_hold() {
                log.marked.push(write.clone());
            }
            if mismatch == Some(row.step) {
                log.mismatch = Some((row.slot.clone(), write.clone()));
            }
            log.note(&row.slot, row.command, &write);
        }
        log
    }

    fn note(&mut self, slot: &LogicalNodeId, action: ActionKind, write: &StepWrite) {
        if let Some((_, known)) = self.mismatch.as_mut().filter(|(_, it)| it.step == write.step) {
            known.clone_from(write);
        }
        if write.finished_at.is_none() {
            return;
        }
        let completed = matches!(write.mark, StepMark::Verified | StepMark::VerifiedAfterResume);
        if completed && matches!(action, ActionKind::Hook(_)) && self.hook.is_none() {
            self.hook = Some((slot.clone(), write.clone()));
        }
        self.last.insert(slot.clone(), write.clone());
    }

    fn last_of(&self, slot: &LogicalNodeId) -> Option<Step> {
        Some((slot.clone(), self.last.get(slot)?.clone()))
    }

    /// The last step of `slot`, or else the last step of the operation.
    fn nearest(&self, slot: Option<&LogicalNodeId>) -> Option<Step> {
        slot.and_then(|slot| self.last_of(slot)).or_else(|| {
            let (slot, _) = self.last.iter().max_by_key(|(_, write)| write.step)?;
            self.last_of(slot)
        })
    }
}

impl Operations {
    /// Turns the end of a step into its row.
    pub fn step_write(
        &mut self,
        cx: &mut OperationContext<'_>,
        settlement: Settlement,
        now: Timestamp,
    ) -> StepWrite {
        let step = settlement.step;
        let sent = self.sent.0.remove(&step);
        let record = sent.as_ref().and_then(|sent| cx.cluster.record(&sent.slot));
        let attempts = || record.into_iter().flat_map(|record| record.attempts());
        // An ambiguous step that a cleanup has given up on keeps its checkpoint, but it is over.
        // It ends twice in one pass if its host is lost, and is no longer in `sent` the second time.
        let awaited = |one: &NodeRecord| one.ambiguity.as_ref().is_some_and(|it| it.step == step);
        let is_open = settlement.end.is_open() && attempts().any(awaited);
        let inverse = record.filter(|_| sent.as_ref().is_some_and(|sent| sent.is_inverse));
        let mark = inverse.and_then(|record| failed_inverse(&settlement, record));
        let write = StepWrite {
            step,
            mark: mark.unwrap_or(settlement.end.mark()),
            failure: settlement.failure,
            result: settlement.message,
            finished_at: (!is_open).then_some(now),
        };
        let Some(sent) = sent else { return write };
        let open = self.get_mut(&sent.slot.group).filter(|it| it.id == sent.operation);
        // Only an update or a rollback can lead to a hold that marks steps.
        let markable = cx.cluster.rollout(&sent.slot.group).is_some();
        if let Some(open) =
            open.filter(|it| markable || it.goes_back() || it.steps.mismatch.is_some())
        {
            open.steps.note(&sent.slot, sent.action, &write);
        }
        if is_open {
            self.sent.0.insert(step, sent);
        }
        write
    }

    /// Marks the steps behind the present hold of `group`, and unmarks those of an earlier hold.
    pub fn mark_steps(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        now: Timestamp,
        commit: &mut Commit,
    ) {
        let on_failure = cx.shape.group(group).map(|spec| spec.policy.update.on_failure);
        let code = group_hold(cx.cluster, group);
        let mark = code.and_then(|code| hold_mark(code, on_failure));
        let steps = code.filter(|_| mark.is_some()).map(|code| self.steps_behind(cx, group, code));
        let steps = steps.unwrap_or_default();
        let Some(open) = self.get_mut(group) else { return };
        let before = std::mem::take(&mut open.steps.marked);
        open.steps.marked = steps.iter().map(|(_, write)| write.clone()).collect();
        let is_news = before.iter().map(|it| it.step).ne(steps.iter().map(|(_, it)| it.step));
        commit.steps.extend(before);
        let Some(mark) = mark else { return };
        commit.steps.extend(steps.iter().map(|(_, write)| StepWrite { mark, ..write.clone() }));
        if let Some((slot, _)) = steps.first().filter(|_| is_news) {
            let checkpoint = StepCheckpoint::new(slot.clone(), mark);
            let text = format!("operation {} stopped at {checkpoint}", open.id);
            cx.recorder.record(Subject::Group(group.clone()), "checkpoint", &text, now, commit);
        }
    }

    fn steps_behind(
        &self,
        cx: &OperationContext<'_>,
        group: &GroupId,
        code: HoldCode,
    ) -> Vec<Step> {
        let Some(open) = self.get(group) else { return Vec::new() };
        let (log, rollout) = (&open.steps, cx.cluster.rollout(group));
        let step = if code == HoldCode::RestoredHealthFailed {
            let slots = rollout.map_or_else(|| open.unhealthy.clone(), |_| unrestored(cx, group));
            return slots.iter().filter_map(|slot| log.last_of(slot)).collect();
        } else if code == HoldCode::PlanningIncomplete {
            log.mismatch.clone()
        } else if code == HoldCode::IrreversibleHook {
            let slot = rollout.and_then(|it| it.hooked.as_ref()).map(|hooked| &hooked.slot);
            log.hook.clone().or_else(|| log.nearest(slot))
        } else {
            log.nearest(unrestored(cx, group).first())
        };
        step.into_iter().collect()
    }
}

/// The slots of a group that do not serve its declared revision.
fn unrestored(cx: &OperationContext<'_>, group: &GroupId) -> BTreeSet<LogicalNodeId> {
    let wanted = cx.shape.group(group).map(|spec| spec.revision);
    let records = cx.cluster.group(group).map(AsRef::as_ref);
    let records = records.into_iter().flat_map(GroupState::records);
    let lacking = records.filter(|record| {
        record.attempts().any(|one| Some(one.revision) == wanted && !one.is_ready())
    });
    lacking.map(|record| record.slot.clone()).collect_tree()
}
