//! Performs the steps of volumes, networks and services, and keeps them under observation.

pub mod defects;
pub mod handlers;
pub mod runner;
