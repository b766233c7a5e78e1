//! Takes over an operation whose lease has expired, provided that it is exactly the one that was
//! named.

use alloc::string::String;
use core::{fmt, str::FromStr};

use serde::{Deserialize, Serialize, de, ser};

use super::controller::{ControllerId, HolderLife, LeaseConflict, LeaseLength, OperationLease};
use crate::{
    id::{Fence, GroupId, IdError, OperationId, PlanHash, fails, text_serde},
    time::Timestamp,
};

/// The purpose of a handoff.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum HandoffTarget {
    /// Continue the operation.
    Resume,
    /// Roll the operation back.
    Rollback,
}

impl HandoffTarget {
    /// The stable name of the target.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Resume => "resume",
            Self::Rollback => "rollback",
        }
    }
}

impl fmt::Display for HandoffTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl FromStr for HandoffTarget {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Self, IdError> {
        match text {
            "resume" => Ok(Self::Resume),
            "rollback" => Ok(Self::Rollback),
            _other => Err(fails("target", text, "it must be `resume` or `rollback`")),
        }
    }
}

text_serde!(HandoffTarget);

/// Identifies an operation and its lease. Every field must match the current state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claimed {
    /// The operation.
    pub operation: OperationId,
    /// Its node group.
    pub group: GroupId,
    /// The plan that opened it.
    pub plan: PlanHash,
    /// The fence of the lease.
    pub fence: Fence,
    /// The holder of the lease.
    pub owner: ControllerId,
    /// When the lease expires.
    pub until: Timestamp,
}

/// The field of a claim that does not match the current state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mismatch {
    /// The operation.
    Operation,
    /// The node group.
    Group,
    /// The plan that opened the operation.
    Plan,
    /// The fence of the lease.
    Fence,
    /// The holder of the lease.
    Owner,
    /// The expiry of the lease.
    Until,
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Operation => "operation",
            Self::Group => "node group",
            Self::Plan => "plan",
            Self::Fence => "fence",
            Self::Owner => "owner",
            Self::Until => "expiry",
        })
    }
}

/// Why an operation cannot be taken over.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandoffRefusal {
    /// The operation has changed since it was inspected.
    #[error("its {0} does not match the one given")]
    Stale(Mismatch),
    /// The lease has not expired.
    #[error("its lease has not expired: {0}")]
    Held(#[from] LeaseConflict),
    /// The new fence is not higher than the current one.
    #[error("term {given} is not higher than the current term {present}")]
    Fence {
        /// The new fence.
        given: Fence,
        /// The current fence.
        present: Fence,
    },
}

/// Returns the new lease for a controller that reclaims an operation.
///
/// # Errors
///
/// Fails if the claim does not match, if the lease has not expired and its holder may be alive, or
/// if the fence does not increase. The caller must then change nothing.
pub fn reclaim(
    current: (&Claimed, &OperationLease),
    claim: &Claimed,
    (owner, fence): (ControllerId, Fence),
    life: HolderLife,
    now: Timestamp,
) -> Result<OperationLease, HandoffRefusal> {
    take(current, claim, (owner, fence, LeaseLength::default()), life, now)
}

/// Returns the new lease for an operation that is handed to another controller.
///
/// # Errors
///
/// As [`reclaim`], except that a handoff waits for the expiry even if the holder has exited.
pub fn hand_off(
    current: (&Claimed, &OperationLease),
    claim: &Claimed,
    to: (ControllerId, Fence, LeaseLength),
    now: Timestamp,
) -> Result<OperationLease, HandoffRefusal> {
    take(current, claim, to, HolderLife::Unknown, now)
}

fn take(
    (current, lease): (&Claimed, &OperationLease),
    claim: &Claimed,
    (owner, fence, length): (ControllerId, Fence, LeaseLength),
    life: HolderLife,
    now: Timestamp,
) -> Result<OperationLease, HandoffRefusal> {
    if let Some(part) = mismatch(current, claim) {
        return Err(HandoffRefusal::Stale(part));
    }
    lease.may_be_taken(life, now)?;
    if fence <= lease.fence {
        return Err(HandoffRefusal::Fence { given: fence, present: lease.fence });
    }
    let handoffs = lease.handoffs.saturating_add(1);
    Ok(OperationLease { handoffs, ..OperationLease::begun(owner, fence, length, now) })
}

/// The first field in which the two claims differ.
fn mismatch(current: &Claimed, claim: &Claimed) -> Option<Mismatch> {
    let Claimed { operation, group, plan, fence, owner, until } = current;
    let parts = [
        (*operation == claim.operation, Mismatch::Operation),
        (*group == claim.group, Mismatch::Group),
        (*plan == claim.plan, Mismatch::Plan),
        (*fence == claim.fence, Mismatch::Fence),
        (*owner == claim.owner, Mismatch::Owner),
        (*until == claim.until, Mismatch::Until),
    ];
    parts.into_iter().find(|(same, _)| !same).map(|(_, part)| part)
}
