//! The leases of controllers on open operations, as rows: begun when an operation opens, renewed by the writes to it,
//! gone with its end. Who may take one is decided in the core.

use reconciler_core::{
    id::{GroupId, OperationId, PlanHash},
    ownership::{Claimed, HandoffTarget, OperationLease},
};

/// The lease on one open operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseRow {
    /// The operation.
    pub operation: OperationId,
    /// Its node group.
    pub group: GroupId,
    /// The plan that opened it.
    pub plan: PlanHash,
    /// The lease.
    pub lease: OperationLease,
    /// The machine that its owner runs on, by a name that stays over its starts; empty if nobody knows.
    pub machine: String,
    /// What it was handed over for, if it was.
    pub target: Option<HandoffTarget>,
    /// True if its group can be taken back to what it was before, or is being taken back already.
    pub way_back: bool,
}

impl LeaseRow {
    /// What has to be named to take it.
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
