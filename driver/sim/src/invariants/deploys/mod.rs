//! Invariants of deploys.

pub(super) mod application;
pub(super) mod course;
pub(crate) mod proof;
