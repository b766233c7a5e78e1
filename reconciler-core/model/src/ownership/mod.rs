//! Ownership: controllers' leases on operations, the resources that attempts own, and provider
//! capacity.

mod capacity;
mod controller;
mod finalizer;
mod handoff;
mod row;

pub use capacity::{Ledger, Shortage, Usage};
pub use controller::{ControllerId, HolderLife, LeaseConflict, LeaseLength, OperationLease};
pub use finalizer::{Finalizer, FinalizerState, Finalizers, ResourceStatus, holds, standing};
pub use handoff::{Claimed, HandoffRefusal, HandoffTarget, Mismatch, hand_off, reclaim};
pub use row::{Identity, Ownership, OwnershipError, OwnershipState, is_unremarkable};

// The names of release 0.1.
#[doc(hidden)]
pub use self::{OwnershipState as Tenure, ResourceStatus as Standing};
pub use crate::{
    desired::placement::capacity::{Capacity, Demand, Resource},
    effect::admission::Admission,
};
