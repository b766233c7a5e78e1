//! Starts and stops the driver that `up -d` leaves running.

pub(crate) mod claim;
pub(crate) mod control;
pub(crate) mod launcher;
