//! Maintenance windows.

mod spelling;
mod table;

pub(crate) use table::read;
