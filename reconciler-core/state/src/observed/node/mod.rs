//! The questions about a node that need the rest of the state.

pub(crate) mod options;
pub(crate) mod proof;
pub(crate) mod resumption;
pub(crate) mod skip;
pub(crate) mod unconfirmed;
