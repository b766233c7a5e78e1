//! Ownership rows, which record the provider resources that each attempt holds.

use std::collections::BTreeMap;

use reconciler_model::{
    id::ProviderName,
    ownership::{Demand, Ownership},
};

use super::unreadable::Unreadable;

/// The contents of the ownership table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Owned {
    /// The readable rows, ordered by slot and attempt.
    pub rows: Vec<Ownership>,
    /// The unreadable rows.
    pub unreadable: Vec<Unreadable>,
}

/// Sums the resources that `rows` hold at each provider.
pub fn usage(rows: &[Ownership]) -> BTreeMap<ProviderName, Demand> {
    let mut all: BTreeMap<ProviderName, Demand> = BTreeMap::new();
    for row in rows {
        let held = all.entry(row.identity.provider.clone()).or_default();
        *held = held.and(row.demand);
    }
    all
}
