//! Helpers for the Docker tests.

pub(crate) mod fleet;
pub(crate) mod private_engine;
pub(crate) mod tls_proxy;
