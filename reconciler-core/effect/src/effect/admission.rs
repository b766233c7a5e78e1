//! The evidence in an intent that its lease fits the provider's capacity.
//!
//! It is public through `ownership`, which keeps the ledger.

use serde::{Deserialize, Serialize};

use crate::{
    desired::placement::capacity::{Capacity, Demand},
    id::IdempotencyKey,
    time::Timestamp,
};

/// The evidence that a lease fits its provider's capacity. It is stored with the lease's intent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The provider's declared capacity.
    pub capacity: Capacity,
    /// The resources in use, including this lease.
    pub used: Demand,
    /// A digest of the capacity, the usage, the provider, the group and the demand.
    pub digest: IdempotencyKey,
    /// When the admission expires.
    pub until: Timestamp,
}
