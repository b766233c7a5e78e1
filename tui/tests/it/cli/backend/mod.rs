//! Provider backends: their identity, their listings, and the data exchanged with them.

mod account;
pub(crate) mod exec;
mod moved;
pub(crate) mod options;
mod protocol;
mod unrecorded;
