//! Applies an inspection to the attempt that it is about.

pub mod adopt_workload;
pub mod common;
pub mod inspection;
pub mod verify;
