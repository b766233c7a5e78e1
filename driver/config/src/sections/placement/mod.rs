//! The keys that decide where nodes go.

pub(crate) mod pools;
pub(crate) mod rules;
