//! The keys that decide where nodes go.

pub mod pools;
pub(crate) mod rules;
