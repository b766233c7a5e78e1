//! The hosts that nodes are placed on.

pub(crate) mod model;
