//! The budget's part in plans.

pub(crate) mod cost;
pub mod expiry;
