//! Fixtures and test doubles for the Docker tests.

pub(crate) mod fixture;
#[cfg(test)]
pub(crate) mod mock;
#[cfg(test)]
pub(crate) mod proxy;
pub(crate) mod registry;
