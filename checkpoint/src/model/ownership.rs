//! What attempts own, as rows beside the records: one law for both stores, and the journal's way of keeping it.
//!
//! A row is written with the intent of its lease, before anything is sent (R96), and goes when the absence was seen
//! (R147). The rules stand in the core.

use std::collections::BTreeMap;

use reconciler_core::{
    id::ProviderName,
    ownership::{Demand, Ownership},
};

use super::unreadable::Unreadable;

/// What attempts own, as far as it can be read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Owned {
    /// The rows that can be read, in the order of slots and attempts.
    pub rows: Vec<Ownership>,
    /// Those that cannot: none of them hides another (C17).
    pub unreadable: Vec<Unreadable>,
}

/// What is taken of each provider, by the rows.
pub fn usage(rows: &[Ownership]) -> BTreeMap<ProviderName, Demand> {
    let mut all: BTreeMap<ProviderName, Demand> = BTreeMap::new();
    for row in rows {
        let held = all.entry(row.identity.provider.clone()).or_default();
        *held = held.and(row.demand);
    }
    all
}
