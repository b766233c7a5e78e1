//! Open operations: which confirmed plan covers a group's steps, which way it goes, and what it is taken back to (D3).
//!
//! An operation covers goals, not literal steps: every step towards the confirmed shape of its group. A step of a
//! group without an open operation is a repair; the driver plans it, confirms its own hash, and opens one.

use std::collections::{BTreeMap, BTreeSet};

use checkpoint::model::{
    operation::OpenOperation,
    recovered::Recovered,
    unreadable::{RowKind, Unreadable},
};
use reconciler_core::{
    checkpoint::Direction,
    id::{AttemptId, Fence, GroupId, LogicalNodeId, OperationId, PlanHash, StepId},
    redact::Redacted,
    saga::Compensation,
    time::Timestamp,
};

use super::{
    handoff::handed_over,
    rollback::{Check, Health, SentSteps, StepLog},
};

/// Whether an operation was handed over to be taken back, and how far that is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Handover {
    /// It was not, or that is done with.
    #[default]
    None,
    /// It was; nothing was done about it yet.
    Due,
    /// What is in doubt of it is being looked at first.
    Looking(BTreeSet<(LogicalNodeId, AttemptId)>),
    /// It cannot be taken back before a doubt is over.
    Doubtful,
    /// It cannot be taken back without a person, who was told why.
    Held,
}

/// An open operation that cannot be read, so that nobody can say how far it came.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Unread {
    /// Its group as it stands there.
    pub(crate) group: String,
    /// Why it cannot be read.
    pub(crate) why: Redacted,
}

impl Unread {
    /// Its group, if that can be read.
    pub(crate) fn group(&self) -> Option<GroupId> {
        self.group.parse().ok()
    }
}

/// One open operation.
#[derive(Clone, Debug)]
pub(crate) struct Open {
    /// Its number.
    pub(crate) id: OperationId,
    /// The plan that it carries out.
    pub(crate) plan: PlanHash,
    /// The fence under which it was opened.
    pub(crate) fence: Fence,
    /// Which way it goes.
    pub(crate) direction: Direction,
    /// The plan that turned it back, if one did.
    pub(super) rollback_plan: Option<PlanHash>,
    /// What it is taken back to, if there is a way back.
    pub(crate) compensation: Option<Compensation>,
    /// What the journal has of the restored health.
    pub(super) restored: Option<bool>,
    /// What is known of it meanwhile.
    pub(super) health: Health,
    /// The slots that failed a check after the rollback.
    pub(super) unhealthy: BTreeSet<LogicalNodeId>,
    /// The steps that a hold may mark.
    pub(super) steps: StepLog,
    /// Whether it was handed over to be taken back.
    pub(super) handover: Handover,
}

impl From<&OpenOperation> for Open {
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
            handover: Handover::default(),
        }
    }
}

impl Open {
    /// True if it goes back.
    pub(crate) fn goes_back(&self) -> bool {
        self.direction == Direction::Rollback
    }
}

/// The open operations by group.
#[derive(Debug)]
pub(crate) struct Operations {
    pub(super) open: BTreeMap<GroupId, Open>,
    unread: BTreeMap<OperationId, Unread>,
    /// This driver's fence. Every operation and step carries it.
    pub(super) fence: Fence,
    pub(super) next_id: OperationId,
    pub(super) next_step: StepId,
    pub(super) sent: SentSteps,
    /// Checks of restored nodes that the event loop has yet to start.
    pub(super) checks: Vec<Check>,
    /// True if a rollback has ended or an operation was abandoned since this was last read.
    pub(super) taken_back: bool,
}

impl Operations {
    /// Takes back what the journal has open; `handed` are those that were handed over to be taken back.
    pub(crate) fn restore(recovered: &Recovered) -> Self {
        let handed = handed_over(recovered);
        let open = recovered.open_operations.iter().map(|it| (it.row.group.clone(), it.into()));
        let mut open: BTreeMap<GroupId, Open> = open.collect();
        for one in open.values_mut().filter(|one| !one.goes_back() && handed.contains(&one.id)) {
            one.handover = Handover::Due;
        }
        Self {
            open,
            unread: unread(&recovered.unreadable),
            fence: recovered.fence,
            next_id: recovered.next_operation,
            next_step: recovered.next_step,
            sent: SentSteps::of(&recovered.records),
            checks: Vec::new(),
            taken_back: false,
        }
    }

    pub(crate) const fn fence(&self) -> Fence {
        self.fence
    }

    /// True once after a rollback has ended, because edits that it blocked may now be accepted.
    pub(crate) fn take_unblocked(&mut self) -> bool {
        std::mem::take(&mut self.taken_back)
    }

    /// True if the operation of `group` is rolling back.
    pub(crate) fn is_rolling_back(&self, group: &GroupId) -> bool {
        self.get(group).is_some_and(Open::goes_back)
    }

    /// The open operation of that number that cannot be read.
    pub(crate) fn unread(&self, id: OperationId) -> Option<&Unread> {
        self.unread.get(&id)
    }

    /// Forgets an operation that cannot be read, which is over.
    pub(super) fn close_unread(&mut self, id: OperationId) {
        self.unread.remove(&id);
    }

    /// The open operations of a group that cannot be read.
    pub(crate) fn unread_of(&self, group: &GroupId) -> Vec<OperationId> {
        let of = self.unread.iter().filter(|(_, one)| one.group == group.as_str());
        of.map(|(id, _)| *id).collect()
    }

    /// The groups whose operation was handed over to be taken back and was not yet.
    pub(crate) fn handed_over(&self) -> impl Iterator<Item = &GroupId> {
        let due = |open: &Open| open.handover != Handover::None;
        self.open.iter().filter(move |(_, open)| due(open)).map(|(group, _)| group)
    }

    /// Notes that an attempt was looked at, for what waits for that before it is taken back.
    pub(crate) fn looked(&mut self, looked: &(LogicalNodeId, AttemptId)) {
        for open in self.open.values_mut() {
            if let Handover::Looking(waiting) = &mut open.handover {
                waiting.remove(looked);
            }
        }
    }

    /// Opens one, and gives back the one that it takes the place of.
    pub(super) fn open(&mut self, group: &GroupId, open: Open) -> Option<OperationId> {
        self.open.insert(group.clone(), open).map(|older| older.id)
    }

    /// Forgets a group's operation, which is over.
    pub(super) fn close(&mut self, group: &GroupId) -> Option<Open> {
        self.open.remove(group)
    }

    /// The operation that covers a group's steps.
    pub(crate) fn of(&self, group: &GroupId) -> Option<OperationId> {
        self.get(group).map(|open| open.id)
    }

    /// All about it.
    pub(crate) fn get(&self, group: &GroupId) -> Option<&Open> {
        self.open.get(group)
    }

    /// The same, to be changed.
    pub(super) fn get_mut(&mut self, group: &GroupId) -> Option<&mut Open> {
        self.open.get_mut(group)
    }

    /// The open operation of that number, with its group.
    pub(crate) fn find(&self, id: OperationId) -> Option<(&GroupId, &Open)> {
        self.open.iter().find(|(_, open)| open.id == id)
    }

    /// The groups whose operation goes back.
    pub(crate) fn going_back(&self) -> impl Iterator<Item = &GroupId> {
        self.open.iter().filter(|(_, open)| open.goes_back()).map(|(group, _)| group)
    }

    /// True if a rollback has passed its checks and is to be closed by the next pass.
    pub(crate) fn any_verified(&self) -> bool {
        self.open.values().any(|open| open.health == Health::Verified)
    }

    /// When the next check of a restored node is due.
    pub(crate) fn next_check(&self) -> Option<Timestamp> {
        self.open.values().filter_map(|open| open.health.next_due()).min()
    }
}

/// The open operations that cannot be read, by their numbers.
fn unread(unreadable: &[Unreadable]) -> BTreeMap<OperationId, Unread> {
    let operations = unreadable.iter().filter(|bad| bad.kind == RowKind::Operation);
    let unread = |bad: &Unreadable| {
        Some((bad.operation?, Unread { group: bad.key.clone(), why: bad.why.clone() }))
    };
    operations.filter_map(unread).collect()
}
