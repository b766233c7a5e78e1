//! Starts and stops the driver that `up` leaves running.

pub mod claim;
pub mod control;
pub mod launcher;
