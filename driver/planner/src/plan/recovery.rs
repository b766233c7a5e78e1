//! Validates and plans a recovery: resuming, rolling back or closing an open operation.
//!
//! A recovery is planned and confirmed like any other edit. Its hash also covers the operation,
//! that operation's plan and its fence.

use driver_operations::{
    handoff::{ambiguous_slot, attempts_to_inspect},
    observed::group_hold,
    table::{Operation, UnreadableOperation},
};
use driver_protocol::{Edit, RecoveryVerb, Refusal, RefusalCode, RefusalKind, refusal::refuse};
use reconciler_core::{
    canonical::Canon,
    desired::ClusterShape,
    fold::Fact,
    hold::HoldCode,
    id::{AttemptId, GroupId, LogicalNodeId, OperationId, PlanHash},
    observed::{ClusterState, NodeRecord, Shared},
};

use crate::state::{Mode, StateRef};

impl StateRef<'_> {
    /// The open operation `id`, with its group.
    fn recoverable(&self, id: OperationId) -> Result<(&GroupId, &Operation), Refusal> {
        self.operations.find(id).ok_or_else(|| Refusal {
            hint: Some("run `levelhead recovery` to list the open operations".to_owned()),
            ..refuse(RefusalKind::Invalid, format!("operation {id} is not open"))
        })
    }

    /// Fails if operation `id` is not open.
    pub(crate) fn still_open(&self, id: OperationId) -> Result<(), Refusal> {
        if self.operations.unread(id).is_some() { Ok(()) } else { self.recoverable(id).map(drop) }
    }

    /// The shape that `verb` leads to, or `None` if the shape stays the same.
    pub(crate) fn recovered(
        &self,
        id: OperationId,
        verb: RecoveryVerb,
    ) -> Result<Option<ClusterShape>, Refusal> {
        let forbid = |message: String, hint: &str| Refusal {
            hint: Some(hint.to_owned()),
            ..refuse(RefusalKind::Forbidden, message)
        };
        let unknown_progress = || {
            let code = HoldCode::PlanningIncomplete.as_str();
            let message = format!("{code}: the progress of operation {id} is unknown");
            let hint = format!("run `levelhead recovery release {id}` to close it unfinished");
            Err(forbid(message, &hint))
        };
        if self.operations.unread(id).is_some() {
            return if verb == RecoveryVerb::Release { Ok(None) } else { unknown_progress() };
        }
        let (group, open) = self.recoverable(id)?;
        let unreadable = group_hold(self.cluster, group).is_some_and(HoldCode::is_of_operation);
        if unreadable && verb != RecoveryVerb::Release {
            return unknown_progress();
        }
        if verb != RecoveryVerb::Rollback {
            return Ok(None);
        }
        let resume = format!("run `levelhead recovery resume {id}` to continue it");
        if open.goes_back() {
            return Err(forbid(format!("operation {id} is already being rolled back"), &resume));
        }
        let Some(compensation) = &open.compensation else {
            let message = format!("operation {id} is a repair, so it has no rollback target");
            return Err(forbid(message, &resume));
        };
        if let Some(slot) = ambiguous_slot(self.cluster, group) {
            let message = format!("the outcome of the last action on {slot} is still unknown");
            return Err(forbid(
                message,
                &format!("run `levelhead explain {slot}` to see what it is waiting for"),
            ));
        }
        let target = compensation.restored(group, self.shape);
        let target = target.map_err(|error| {
            let message = format!("operation {id} cannot be rolled back on its own: {error}");
            forbid(message, &resume)
        })?;
        if self.shape.same_content(&target) {
            let message = format!(
                "nothing to roll back: the desired state is the same as before operation {id}"
            );
            return Err(forbid(message, &resume));
        }
        Ok(Some(target))
    }

    /// The facts that a recovery applies before it is planned: they end the holds of its group.
    pub fn recovery_facts(&self, edit: &Edit) -> Vec<Fact> {
        let Some(group) = self.recovered_group(edit) else { return Vec::new() };
        released(self.cluster, &group)
    }

    /// The group whose holds a recovery ends. Closing an unreadable operation ends none while the
    /// group has another one.
    pub(super) fn recovered_group(&self, edit: &Edit) -> Option<GroupId> {
        let Edit::Recover { operation, .. } = edit else { return None };
        let unread = self.operations.unread(*operation);
        let group = match unread {
            Some(unread) => unread.group()?,
            None => self.operations.find(*operation).map(|(group, _)| group.clone())?,
        };
        let others = self.operations.unread_of(&group);
        let all_goes = unread.is_none() || others == [*operation];
        all_goes.then_some(group)
    }

    /// The operation that the hash of a recovery covers.
    pub(crate) fn recovers(&self, edit: &Edit) -> Option<RecoveryBinding> {
        let Edit::Recover { operation, verb } = edit else { return None };
        let of = if let Some(unread) = self.operations.unread(*operation) {
            RecoveredOperation::Unreadable(*operation, unread.clone())
        } else {
            let (group, open) = self.operations.find(*operation)?;
            RecoveredOperation::Open(group.clone(), Box::new(open.clone()))
        };
        Some(RecoveryBinding { verb: *verb, of })
    }

    /// Refuses to change a group during its rollback, unless the group is being removed or is held.
    /// A file is accepted too, because it may be the fix that the rollback waits for.
    pub(crate) fn refuse_during_rollback(
        &self,
        edit: &Edit,
        target: &ClusterShape,
    ) -> Result<(), Refusal> {
        if matches!(edit, Edit::Recover { .. } | Edit::Rollback { .. }) {
            return Ok(());
        }
        for group in self.operations.rolling_back().chain(self.operations.handed_over()) {
            let (before, after) = (self.shape.group(group), target.group(group));
            let Some(open) = self.operations.get(group) else { continue };
            let held = self.cluster.group(group).is_some_and(|state| state.hold().is_some());
            let is_removed = after.is_none_or(|after| after.count == 0);
            let may_supersede = held || matches!(edit, Edit::File { .. });
            if before == after || is_removed || (may_supersede && open.goes_back()) {
                continue;
            }
            let id = open.id;
            let (message, hint) = if open.goes_back() {
                let hint = match self.mode {
                    Mode::Driving => {
                        format!(
                            "wait for it to finish; `levelhead recovery show {id}` shows its \
                             progress"
                        )
                    }
                    Mode::ObserveOnly => format!("levelhead recovery resume {id}"),
                };
                (format!("`{group}` is being rolled back by operation {id}"), hint)
            } else {
                let hint = format!("run `levelhead recovery show {id}` to see the options");
                (format!("operation {id} of `{group}` was handed off for rollback"), hint)
            };
            let code = RefusalCode::RollbackInProgress { operation: id };
            return Err(refuse(RefusalKind::Forbidden, message).with_hint(hint).with_code(code));
        }
        Ok(())
    }

    /// The attempts to inspect before a recovery is planned or confirmed.
    pub fn recovery_inspections(&self, edit: &Edit) -> Vec<(LogicalNodeId, AttemptId)> {
        let group = self.recovered_group(edit);
        group.map_or_else(Vec::new, |group| attempts_to_inspect(self.cluster, &group))
    }
}

/// The facts that end every hold on `group` and its slots.
fn released(cluster: &ClusterState, group: &GroupId) -> Vec<Fact> {
    let Some(state) = cluster.group(group) else { return Vec::new() };
    let own = state.hold().map(|_| Fact::ReleasedGroup(group.clone()));
    let held =
        |record: &&Shared<NodeRecord>| record.attempts().any(|attempt| attempt.hold.is_some());
    let slots = state.records().filter(held).map(|record| Fact::ReleasedSlot(record.slot.clone()));
    own.into_iter().chain(slots).collect()
}

/// The operation and verb that the hash of a recovery covers in addition to its plan.
pub(crate) struct RecoveryBinding {
    verb: RecoveryVerb,
    of: RecoveredOperation,
}

/// The operation that is being recovered.
enum RecoveredOperation {
    Open(GroupId, Box<Operation>),
    Unreadable(OperationId, UnreadableOperation),
}

impl RecoveryBinding {
    /// The hash of the recovery whose plan has the hash `plan`.
    pub(crate) fn hash(&self, plan: PlanHash) -> PlanHash {
        let mut parts =
            vec![("recovery", Canon::text(self.verb.as_str())), ("plan", Canon::show(plan))];
        parts.extend(match &self.of {
            RecoveredOperation::Open(group, open) => vec![
                ("operation", Canon::num(open.id.get())),
                ("group", Canon::text(group.as_str())),
                ("of-plan", Canon::show(open.plan)),
                ("of-fence", Canon::num(open.fence.get())),
                ("direction", Canon::text(open.direction.as_str())),
            ],
            RecoveredOperation::Unreadable(id, unread) => vec![
                ("operation", Canon::num(id.get())),
                ("group", Canon::text(&unread.group)),
                ("unread", Canon::text(unread.why.as_str())),
            ],
        });
        let canon = Canon::object(parts);
        PlanHash::of(canon.write().as_bytes())
    }
}

/// True if `edit` only closes an operation. A driver that only observes then stays in that mode.
pub const fn closes_only(edit: &Edit) -> bool {
    matches!(edit, Edit::Recover { verb: RecoveryVerb::Release, .. })
}
