//! Seeded bugs, which show that the invariants catch real faults.

pub(crate) mod catalog;
pub(crate) mod defects;
pub(crate) mod provider;
pub(crate) mod store;
pub(crate) mod writes;
