//! The table of open operations: each group's confirmed plan, its direction and its rollback
//! target.
//!
//! An operation covers a goal, not a fixed list of steps: it includes every step towards the
//! group's confirmed shape. A step of a group without an open operation is a repair. The driver
//! plans it, confirms the plan itself, and opens an operation for it.

use std::collections::{BTreeMap, BTreeSet};

use checkpoint::model::{
    event::Subject,
    operation::OpenOperation,
    recovered::Recovered,
    unreadable::{RowKind, Unreadable},
};
use reconciler_core::{
    checkpoint::Direction,
    desired::ClusterShape,
    id::{AttemptId, Fence, GroupId, LogicalNodeId, OperationId, PlanHash, ProviderName, StepId},
    observed::ClusterState,
    redact::Redacted,
    saga::Compensation,
    time::Timestamp,
    tree::CollectTree as _,
};

use super::{
    handoff::handed_over,
    rollback::{Check, Health, SentSteps, StepLog},
};
use crate::recorder::Recorder;

/// The progress of a handoff for rollback.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Handoff {
    /// There is no handoff, or it is over.
    #[default]
    None,
    /// The driver has not acted on it yet.
    Due,
    /// These attempts are being inspected first.
    Inspecting(BTreeSet<(LogicalNodeId, AttemptId)>),
    /// An effect with an unknown outcome blocks the rollback.
    Ambiguous,
    /// The rollback needs an operator. The group's hold says why.
    Held,
}

/// An open operation whose row cannot be read, so its progress is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadableOperation {
    /// The raw group name.
    pub group: String,
    pub why: Redacted,
}

impl UnreadableOperation {
    /// The group, if its name is valid.
    pub fn group(&self) -> Option<GroupId> {
        self.group.parse().ok()
    }
}

/// One open operation.
#[derive(Clone, Debug)]
pub struct Operation {
    pub id: OperationId,
    /// The plan that it carries out.
    pub plan: PlanHash,
    /// The fence under which it was opened.
    pub fence: Fence,
    pub direction: Direction,
    /// The plan of its rollback, once that has begun.
    pub rollback_plan: Option<PlanHash>,
    /// Its rollback target, if it has one.
    pub compensation: Option<Compensation>,
    /// The journaled result of verifying its rollback.
    pub restored: Option<bool>,
    /// The progress of that verification.
    pub health: Health,
    /// The slots that failed a check after the rollback.
    pub(super) unhealthy: BTreeSet<LogicalNodeId>,
    /// The steps that a hold may mark.
    pub steps: StepLog,
    pub handoff: Handoff,
}

impl From<&OpenOperation> for Operation {
    fn from(OpenOperation { row, steps }: &OpenOperation) -> Self {
        Self {
            id: row.id,
            plan: row.plan,
            fence: row.fence,
            direction: row.direction,
            rollback_plan: row.rollback_plan,
            compensation: row.compensation.clone(),
            restored: row.restored,
            health: if row.restored == Some(true) { Health::Verified } else { Health::Unchecked },
            unhealthy: BTreeSet::new(),
            steps: StepLog::of(steps),
            handoff: Handoff::default(),
        }
    }
}

impl Operation {
    pub fn goes_back(&self) -> bool {
        self.direction == Direction::Rollback
    }
}

/// The open operations, and the steps that are in flight.
#[derive(Debug)]
pub struct Operations {
    pub open: BTreeMap<GroupId, Operation>,
    unread: BTreeMap<OperationId, UnreadableOperation>,
    /// This driver's fence. Every operation and step carries it.
    pub fence: Fence,
    pub next_id: OperationId,
    pub(crate) next_step: StepId,
    pub sent: SentSteps,
    /// Checks of restored nodes that the event loop has yet to start.
    pub checks: Vec<Check>,
    /// The providers that have reported a running workload to this driver.
    pub(crate) reporting: BTreeSet<ProviderName>,
    /// True if a rollback has ended or an operation was abandoned since this was last read.
    pub(crate) unblocked: bool,
    /// The events about resumed operations, until this driver begins to drive.
    pub resume_events: Vec<(Subject, String)>,
}

impl Operations {
    /// Restores the open operations from the journal.
    pub fn restore(recovered: &Recovered) -> Self {
        let handed = handed_over(recovered);
        let open = recovered.open_operations.iter().map(|it| (it.row.group.clone(), it.into()));
        let mut open: BTreeMap<GroupId, Operation> = open.collect_tree();
        for one in open.values_mut().filter(|one| !one.goes_back() && handed.contains(&one.id)) {
            one.handoff = Handoff::Due;
        }
        Self {
            open,
            unread: unread(&recovered.unreadable),
            fence: recovered.fence,
            next_id: recovered.next_operation,
            next_step: recovered.next_step,
            sent: SentSteps::of(&recovered.records),
            checks: Vec::new(),
            reporting: BTreeSet::new(),
            unblocked: false,
            resume_events: Vec::new(),
        }
    }

    pub const fn fence(&self) -> Fence {
        self.fence
    }

    /// True once after a rollback has ended, because edits that it blocked may now be accepted.
    pub fn take_unblocked(&mut self) -> bool {
        std::mem::take(&mut self.unblocked)
    }

    /// True if the operation of `group` is rolling back.
    pub fn is_rolling_back(&self, group: &GroupId) -> bool {
        self.get(group).is_some_and(Operation::goes_back)
    }

    /// The open operation `id`, if it is unreadable.
    pub fn unread(&self, id: OperationId) -> Option<&UnreadableOperation> {
        self.unread.get(&id)
    }

    pub(super) fn close_unread(&mut self, id: OperationId) {
        self.unread.remove(&id);
    }

    /// The unreadable open operations of `group`.
    pub fn unread_of(&self, group: &GroupId) -> Vec<OperationId> {
        let of = self.unread.iter().filter(|(_, one)| one.group == group.as_str());
        of.map(|(id, _)| *id).collect()
    }

    /// The groups that were handed off for a rollback which has not begun.
    pub fn handed_over(&self) -> impl Iterator<Item = &GroupId> {
        let due = |open: &Operation| open.handoff != Handoff::None;
        self.open.iter().filter(move |(_, open)| due(open)).map(|(group, _)| group)
    }

    /// Records an inspection that a handoff may be waiting for.
    pub fn note_inspected(&mut self, target: &(LogicalNodeId, AttemptId)) {
        for open in self.open.values_mut() {
            if let Handoff::Inspecting(waiting) = &mut open.handoff {
                waiting.remove(target);
            }
        }
    }

    /// Adds an operation, and returns the one that it supersedes.
    pub fn open(&mut self, group: &GroupId, open: Operation) -> Option<OperationId> {
        self.open.insert(group.clone(), open).map(|older| older.id)
    }

    pub fn close(&mut self, group: &GroupId) -> Option<Operation> {
        self.open.remove(group)
    }

    pub fn any_open(&self) -> bool {
        !self.open.is_empty()
    }

    /// The id of the operation that covers the steps of `group`.
    pub fn of(&self, group: &GroupId) -> Option<OperationId> {
        self.get(group).map(|open| open.id)
    }

    /// The groups as they were before their open operations.
    pub fn undo(
        &self,
    ) -> impl Iterator<Item = &std::sync::Arc<reconciler_core::desired::RunNodeGroupSpec>> {
        self.open.values().filter_map(|open| open.compensation.as_ref()?.before.as_ref())
    }

    pub fn get(&self, group: &GroupId) -> Option<&Operation> {
        self.open.get(group)
    }

    pub fn get_mut(&mut self, group: &GroupId) -> Option<&mut Operation> {
        self.open.get_mut(group)
    }

    /// The open operation `id`, with its group.
    pub fn find(&self, id: OperationId) -> Option<(&GroupId, &Operation)> {
        self.open.iter().find(|(_, open)| open.id == id)
    }

    /// The groups whose operation is rolling back.
    pub fn rolling_back(&self) -> impl Iterator<Item = &GroupId> {
        self.open.iter().filter(|(_, open)| open.goes_back()).map(|(group, _)| group)
    }

    /// True if a rollback has passed its checks and is to be closed by the next pass.
    pub fn any_verified(&self) -> bool {
        self.open.values().any(|open| open.health == Health::Verified)
    }

    /// When the next check of a restored node is due.
    pub fn next_check(&self) -> Option<Timestamp> {
        self.open.values().filter_map(|open| open.health.next_due()).min()
    }
}

/// The unreadable open operations, by id.
fn unread(unreadable: &[Unreadable]) -> BTreeMap<OperationId, UnreadableOperation> {
    let operations = unreadable.iter().filter(|bad| bad.kind == RowKind::Operation);
    let unread = |bad: &Unreadable| {
        Some((bad.operation?, UnreadableOperation { group: bad.key.clone(), why: bad.why.clone() }))
    };
    operations.filter_map(unread).collect_tree()
}

/// Lets an operation read the live shape, apply facts and record events.
pub struct OperationContext<'a> {
    pub cluster: &'a mut ClusterState,
    pub shape: &'a ClusterShape,
    pub recorder: &'a mut Recorder,
}
