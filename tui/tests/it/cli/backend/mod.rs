//! Backends of providers: their identity, their listings, and the data that passes through them.

mod account;
pub(crate) mod exec;
mod moved;
pub(crate) mod options;
mod protocol;
mod unrecorded;
