//! Applies failures: retries, backoff and holds.

pub(crate) mod blame;
pub mod classify;
pub mod crash_loop;
pub mod in_place;
pub mod mistake;
pub mod stalled;
