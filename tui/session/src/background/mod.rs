//! Starts and stops the driver that `up -d` leaves running.

pub mod claim;
pub mod control;
pub mod launcher;
