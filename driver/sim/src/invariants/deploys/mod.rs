//! Invariants of deploys.

pub(super) mod application;
pub(super) mod course;
