//! The recovery scan: everything that a driver starts from, read in one transaction.
//!
//! A row that this version cannot read is reported beside the others and stops none of them (C17); damage of the
//! file itself is an error.

use reconciler_core::{
    hold::Hold,
    id::{Fence, GroupId, OperationId, PassNumber, PlanSerial, StepId},
    observed::{NodeRecord, Rollout},
};

use super::{
    event::EventRow, operation::OpenOperation, operation_lease::LeaseRow, owner::OwnerRecord,
    record::ShapeRow, unreadable::Unreadable,
};

/// How many of the newest events a scan brings along.
pub const EVENTS_TAIL: u32 = 200;

/// Everything that a driver starts from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// The fence: this driver's own, or for a reader the present owner's.
    pub fence: Fence,
    /// Who owned the run before; for a reader, who owns it now or did last.
    pub previous_owner: Option<OwnerRecord>,
    /// The present shape.
    pub shape: Option<ShapeRow>,
    /// The digest of the file as it was last applied.
    pub file_digest: Option<String>,
    /// The serial that the next plan carries: one higher than that of the newest that was confirmed.
    pub serial: PlanSerial,
    /// The newest pass.
    pub last_pass: PassNumber,
    /// The number that the next operation gets.
    pub next_operation: OperationId,
    /// The number that the next step gets.
    pub next_step: StepId,
    /// Every record that can be read, in the order of slots.
    pub records: Vec<NodeRecord>,
    /// The groups that are held.
    pub group_holds: Vec<(GroupId, Hold)>,
    /// The updates under way.
    pub rollouts: Vec<(GroupId, Rollout)>,
    /// What is open, with its steps.
    pub open_operations: Vec<OpenOperation>,
    /// The newest events, the oldest of them first.
    pub events: Vec<EventRow>,
    /// The leases on what is open, as their owners left them.
    pub leases: Vec<LeaseRow>,
    /// What cannot be read.
    pub unreadable: Vec<Unreadable>,
}
