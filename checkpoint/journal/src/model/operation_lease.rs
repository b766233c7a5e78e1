//! Operation leases, which record the controller that is responsible for each open operation.

use reconciler_model::{
    id::{GroupId, OperationId, PlanHash},
    ownership::{Claimed, HandoffTarget, OperationLease},
};

/// The lease on one open operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseRow {
    /// The operation.
    pub operation: OperationId,
    /// The operation's group.
    pub group: GroupId,
    /// The plan that opened the operation.
    pub plan: PlanHash,
    /// The lease.
    pub lease: OperationLease,
    /// The stable id of the owner's machine. Empty if unknown.
    pub machine: String,
    /// The purpose of the last handoff, if there was one.
    pub target: Option<HandoffTarget>,
    /// True if the operation can be rolled back, or is already rolling back.
    pub way_back: bool,
}

impl LeaseRow {
    /// The values that a takeover must match exactly.
    pub fn claimed(&self) -> Claimed {
        Claimed {
            operation: self.operation,
            group: self.group.clone(),
            plan: self.plan,
            fence: self.lease.fence,
            owner: self.lease.owner.clone(),
            until: self.lease.until,
        }
    }
}
