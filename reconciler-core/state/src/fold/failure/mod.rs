//! Applies failures: retries, backoff and holds.

pub(crate) mod circuit_breaker;
pub(crate) mod classify;
pub(crate) mod crash_loop;
pub(crate) mod in_place;
pub(super) mod mistake;
pub(crate) mod provider_recovered;
pub(crate) mod stalled;
