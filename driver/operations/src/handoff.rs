//! Operations that an operator handed off for rollback. The driver inspects the group, and then
//! rolls it back under its own plan, or holds it until an operator acts.
//!
//! The handoff stays in the journal until the rollback begins, so it survives a crash. The group is
//! held meanwhile.

use std::collections::BTreeSet;

use checkpoint::{
    model::{
        operation::{OperationRow, OperationWrite},
        recovered::Recovered,
    },
    store::Commit,
};
use reconciler_core::{
    checkpoint::Direction,
    fold::Fact,
    hold::{Hold, HoldCode},
    id::{AttemptId, GroupId, LogicalNodeId, OperationId},
    observed::ClusterState,
    ownership::HandoffTarget,
    reconcile::RolloutChange,
    redact::Redacted,
    saga,
    time::Timestamp,
    tree::CollectTree as _,
};

use super::table::{Handoff, OperationContext, Operations};
use crate::observed::{fold, group_hold};

/// The hold on a group whose operation waits for a driver to roll it back.
pub fn handoff_hold(row: &OperationRow, now: Timestamp) -> (GroupId, Hold) {
    let text = hold_text(row.id, "; run `levelhead driver` to start it");
    (row.group.clone(), Hold { code: HoldCode::HandedOver, text, since: now })
}

fn hold_text(id: OperationId, then: &str) -> Redacted {
    let text = format!(
        "operation {id} was handed off for rollback{then}; releasing the hold resumes the \
         operation instead"
    );
    Redacted::new(&text)
}

/// The reason that the driver cannot roll back a handed-off operation.
pub enum HandoffBlocker {
    /// An effect has an unknown outcome, which an inspection may still resolve.
    Ambiguous(String),
    /// An operator has to act. The group is held with this code.
    NeedsOperator(HoldCode, String),
}

/// A slot of `group` that has an effect with an unknown outcome.
pub fn ambiguous_slot(cluster: &ClusterState, group: &GroupId) -> Option<LogicalNodeId> {
    let mut attempts = cluster.group(group)?.records().flat_map(|record| record.attempts());
    attempts.find(|one| one.ambiguity.is_some()).map(|one| one.slot.clone())
}

/// The attempts to inspect before `group` is rolled back.
pub fn attempts_to_inspect(
    cluster: &ClusterState,
    group: &GroupId,
) -> Vec<(LogicalNodeId, AttemptId)> {
    let attempts = saga::doubtful(cluster.group(group).map(AsRef::as_ref));
    attempts.map(|one| (one.slot.clone(), one.attempt)).collect()
}

impl Operations {
    /// Starts the handoff of `group` if it is new, and returns the attempts to inspect first.
    pub fn begin_handoff(
        &mut self,
        cluster: &ClusterState,
        group: &GroupId,
    ) -> Vec<(LogicalNodeId, AttemptId)> {
        let Some(open) = self.get_mut(group).filter(|open| open.handoff == Handoff::Due) else {
            return Vec::new();
        };
        let attempts = attempts_to_inspect(cluster, group);
        open.handoff = Handoff::Inspecting(attempts.iter().cloned().collect_tree());
        attempts
    }

    /// True if the handed-off operation of `group` can be rolled back now.
    pub fn is_handoff_ready(&self, cluster: &ClusterState, group: &GroupId) -> bool {
        self.get(group).is_some_and(|open| match &open.handoff {
            Handoff::None | Handoff::Due | Handoff::Held => false,
            Handoff::Inspecting(waiting) => waiting.is_empty(),
            Handoff::Ambiguous => ambiguous_slot(cluster, group).is_none(),
        })
    }

    /// Records `blocker`. If it is new, returns the fact that holds the group with its reason.
    pub fn block_handoff(
        &mut self,
        cluster: &ClusterState,
        group: &GroupId,
        blocker: HandoffBlocker,
    ) -> Option<Fact> {
        let open = self.get_mut(group)?;
        let (after, code, text) = match blocker {
            HandoffBlocker::Ambiguous(text) => (Handoff::Ambiguous, HoldCode::HandedOver, text),
            HandoffBlocker::NeedsOperator(code, text) => (Handoff::Held, code, text),
        };
        let is_known = std::mem::replace(&mut open.handoff, after.clone()) == after;
        if is_known || group_hold(cluster, group).is_some_and(|code| code != HoldCode::HandedOver) {
            return None;
        }
        let id = open.id;
        let text = hold_text(
            id,
            &format!(", but cannot be rolled back: {text}; see `levelhead recovery show {id}`"),
        );
        Some(Fact::Rollout { group: group.clone(), change: RolloutChange::Fail { code, text } })
    }

    /// Ends the handoff of `group`, because the rollback begins or an operator chose otherwise.
    /// Returns false if there was none.
    pub(crate) fn end_handoff(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        now: Timestamp,
    ) -> bool {
        let Some(open) = self.get_mut(group) else { return false };
        if std::mem::take(&mut open.handoff) == Handoff::None {
            return false;
        }
        let hold = cx.cluster.group(group).and_then(|state| state.hold());
        if hold.is_some_and(|hold| hold.code == HoldCode::HandedOver) {
            fold(cx.cluster, Fact::ReleasedGroup(group.clone()), now);
        }
        true
    }

    /// Cancels any handoff, so that the operation of `group` continues in its current direction.
    pub(crate) fn resume(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        commit: &mut Commit,
    ) {
        let id = self.of(group);
        if self.end_handoff(cx, group, commit.at) {
            commit.operations.extend(id.map(|id| OperationWrite::GoOn { id }));
        }
    }
}

/// The operations that were handed off for a rollback which has not begun.
pub fn handed_over(recovered: &Recovered) -> BTreeSet<OperationId> {
    let to_go_back = recovered.leases.iter().filter(|l| l.target == Some(HandoffTarget::Rollback));
    let handed: BTreeSet<OperationId> = to_go_back.map(|lease| lease.operation).collect_tree();
    let forward = recovered.open_operations.iter().map(|open| &open.row);
    let forward = forward.filter(|row| row.direction == Direction::Forward);
    forward.map(|row| row.id).filter(|id| handed.contains(id)).collect_tree()
}
