//! Connects resources and nodes: which resources the nodes need, and which nodes must wait.
//!
//! The rules for a single resource are in [`resource`](crate::resource).

pub(super) mod demand;
pub(super) mod gate;
pub(super) mod outlook;
