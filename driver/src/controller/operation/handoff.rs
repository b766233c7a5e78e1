//! What was handed over to be taken back: looked at first, then turned back under a plan of the driver's own, or held
//! with its reason until a person leads on (R129, R138, R145).
//!
//! The handoff stands in the journal until the operation is turned, so a driver that dies before that leaves it to the
//! next one. Meanwhile the group is held: nothing of it goes forward.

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
};

use super::{
    context::OperationContext,
    table::{Handover, Operations},
};
use crate::controller::state::{fold, group_hold};

/// The hold of a group whose operation waits for a driver that takes it back.
pub(crate) fn awaits(row: &OperationRow, now: Timestamp) -> (GroupId, Hold) {
    let text = said(row.id, "; `levelhead driver` does it as it takes the run");
    (row.group.clone(), Hold { code: HoldCode::HandedOver, text, since: now })
}

fn said(id: OperationId, then: &str) -> Redacted {
    let text = format!(
        "operation {id} was handed over to be taken back{then}; a release sends it forward instead"
    );
    Redacted::new(&text)
}

/// The reason that the driver cannot roll back a handed-off operation.
pub(crate) enum HandoffBlocker {
    /// An effect has an unknown outcome, which an inspection may still resolve.
    Ambiguous(String),
    /// An operator has to act. The group is held with this code.
    NeedsOperator(HoldCode, String),
}

/// A slot of `group` that has an effect with an unknown outcome.
pub(crate) fn doubted(cluster: &ClusterState, group: &GroupId) -> Option<LogicalNodeId> {
    let mut attempts = cluster.group(group)?.records().flat_map(|record| record.attempts());
    attempts.find(|one| one.ambiguity.is_some()).map(|one| one.slot.clone())
}

/// The attempts to inspect before `group` is rolled back.
pub(crate) fn doubtful_of(
    cluster: &ClusterState,
    group: &GroupId,
) -> Vec<(LogicalNodeId, AttemptId)> {
    let attempts = saga::doubtful(cluster.group(group).map(AsRef::as_ref));
    attempts.map(|one| (one.slot.clone(), one.attempt)).collect()
}

impl Operations {
    /// Starts the handoff of `group` if it is new, and returns the attempts to inspect first.
    pub(crate) fn begin_handoff(
        &mut self,
        cluster: &ClusterState,
        group: &GroupId,
    ) -> Vec<(LogicalNodeId, AttemptId)> {
        let Some(open) = self.get_mut(group).filter(|open| open.handover == Handover::Due) else {
            return Vec::new();
        };
        let attempts = doubtful_of(cluster, group);
        open.handover = Handover::Looking(attempts.iter().cloned().collect());
        attempts
    }

    /// True if the handed-off operation of `group` can be rolled back now.
    pub(crate) fn is_handoff_ready(&self, cluster: &ClusterState, group: &GroupId) -> bool {
        self.get(group).is_some_and(|open| match &open.handover {
            Handover::None | Handover::Due | Handover::Held => false,
            Handover::Looking(waiting) => waiting.is_empty(),
            Handover::Doubtful => doubted(cluster, group).is_none(),
        })
    }

    /// Records `blocker`. If it is new, returns the fact that holds the group with its reason.
    pub(crate) fn block_handoff(
        &mut self,
        cluster: &ClusterState,
        group: &GroupId,
        blocker: HandoffBlocker,
    ) -> Option<Fact> {
        let open = self.get_mut(group)?;
        let (after, code, text) = match blocker {
            HandoffBlocker::Ambiguous(text) => (Handover::Doubtful, HoldCode::HandedOver, text),
            HandoffBlocker::NeedsOperator(code, text) => (Handover::Held, code, text),
        };
        let is_known = std::mem::replace(&mut open.handover, after.clone()) == after;
        if is_known || group_hold(cluster, group).is_some_and(|code| code != HoldCode::HandedOver) {
            return None;
        }
        let id = open.id;
        let text =
            said(id, &format!(", and cannot be: {text}; see `levelhead recovery show {id}`"));
        Some(Fact::Rollout { group: group.clone(), change: RolloutChange::Fail { code, text } })
    }

    /// Ends what an operation was handed over for: it goes back now, or a person wants it otherwise.
    pub(crate) fn end_handover(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        now: Timestamp,
    ) -> bool {
        let Some(open) = self.get_mut(group) else { return false };
        if std::mem::take(&mut open.handover) == Handover::None {
            return false;
        }
        let hold = cx.cluster.group(group).and_then(|state| state.hold());
        if hold.is_some_and(|hold| hold.code == HoldCode::HandedOver) {
            fold(cx.cluster, Fact::ReleasedGroup(group.clone()), now);
        }
        true
    }

    /// Has the operation of `group` go on the way that it goes, whatever it was handed over for.
    pub(crate) fn go_on(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        commit: &mut Commit,
    ) {
        let id = self.of(group);
        if self.end_handover(cx, group, commit.at) {
            commit.operations.extend(id.map(|id| OperationWrite::GoOn { id }));
        }
    }
}

/// The operations that were handed over to be taken back and were not yet (R145).
pub(crate) fn handed_over(recovered: &Recovered) -> BTreeSet<OperationId> {
    let to_go_back = recovered.leases.iter().filter(|l| l.target == Some(HandoffTarget::Rollback));
    let handed: BTreeSet<OperationId> = to_go_back.map(|lease| lease.operation).collect();
    let forward = recovered.open_operations.iter().map(|open| &open.row);
    let forward = forward.filter(|row| row.direction == Direction::Forward);
    forward.map(|row| row.id).filter(|id| handed.contains(id)).collect()
}
