//! Startup, liveness and readiness probes.

mod changed;
mod limits;
mod plans;
pub(crate) mod results;
mod self_healing;
