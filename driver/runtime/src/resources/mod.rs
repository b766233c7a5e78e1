//! Performs the steps of volumes, networks and services, and keeps them under observation.

pub(crate) mod handlers;
pub(crate) mod runner;
