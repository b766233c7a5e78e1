//! Fixtures for the console tests.

pub(crate) mod fake_driver;
pub(crate) mod fixture;
