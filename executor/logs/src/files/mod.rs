//! Reads the log files on this machine.

mod cursor;
pub(super) mod slot;
