//! Provider backends: their identity, their listings, and the data exchanged with them.

pub(crate) mod account;
pub(crate) mod exec;
mod listings;
mod moved;
pub(crate) mod options;
mod protocol;
mod unrecorded;
