//! Invariants of deploys.

pub(super) mod application;
pub(super) mod course;
pub(super) mod databases;
pub(super) mod defaults;
pub(super) mod numbers;
pub(crate) mod oracle;
pub(crate) mod proof;
pub(crate) mod refusals;
pub(super) mod saves;
