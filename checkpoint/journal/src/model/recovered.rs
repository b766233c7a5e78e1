//! The state that a driver loads from the journal at startup.

use reconciler_model::{
    hold::Hold,
    id::{Fence, GroupId, OperationId, PassNumber, PlanSerial, StepId},
    observed::{NodeRecord, Rollout},
};

use super::{
    event::EventRow, operation::OpenOperation, operation_lease::LeaseRow, owner::OwnerRecord,
    record::ShapeRow, unreadable::Unreadable,
};

/// The number of recent events that are loaded at startup.
pub const EVENTS_TAIL: u32 = 200;

/// A consistent snapshot of everything that a driver starts from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// The new driver's fence or, for a reader, the current owner's.
    pub fence: Fence,
    /// The previous owner of the run or, for a reader, the current or last one.
    pub previous_owner: Option<OwnerRecord>,
    /// The current shape.
    pub shape: Option<ShapeRow>,
    /// The digest of the config file when it was last applied.
    pub file_digest: Option<String>,
    /// The serial number for the next plan: one more than that of the last confirmed plan.
    pub serial: PlanSerial,
    /// The number of the latest pass.
    pub last_pass: PassNumber,
    /// The id for the next operation.
    pub next_operation: OperationId,
    /// The id for the next step.
    pub next_step: StepId,
    /// Every readable record, ordered by slot.
    pub records: Vec<NodeRecord>,
    /// The groups that are held.
    pub group_holds: Vec<(GroupId, Hold)>,
    /// The rollouts in progress.
    pub rollouts: Vec<(GroupId, Rollout)>,
    /// The open operations, with their steps.
    pub open_operations: Vec<OpenOperation>,
    /// The most recent events, oldest first.
    pub events: Vec<EventRow>,
    /// The leases on open operations, as their owners left them.
    pub leases: Vec<LeaseRow>,
    /// The rows that could not be read.
    pub unreadable: Vec<Unreadable>,
}
