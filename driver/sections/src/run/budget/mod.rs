//! The limits on cost, lifetime and restarts.

pub(crate) mod restarts;
mod table;

pub(crate) use table::read;
