//! Judges the failures of many nodes together.

pub(crate) mod circuit_breaker;
pub(crate) mod provider_recovered;
