//! The limits on cost and lifetime.

mod table;

pub(crate) use table::read;
