//! Invariants of a site that loses a server, or leaves one.

pub(super) mod data_tasks;
pub(super) mod healing;
pub(crate) mod problems;
pub(super) mod recovery;
pub(super) mod standing_orders;
pub(super) mod volume_moves;
