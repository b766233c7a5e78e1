//! Folding observations into records.

mod agents;
mod boundaries;
mod effects;
mod failures;
mod visibility_grace;
mod workload;
