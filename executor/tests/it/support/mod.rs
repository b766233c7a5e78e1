//! Fixtures and test doubles.

pub(crate) mod fake;
pub(crate) mod sandbox;
