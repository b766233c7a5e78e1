//! The calls that a command makes without a driver.

mod driver_pod;
mod manifest;
mod review;
pub(crate) mod rights;
