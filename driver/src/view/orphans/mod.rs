//! Orphans with their age and cost.

pub(crate) mod model;
