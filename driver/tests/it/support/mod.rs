//! Fixtures and test doubles.

pub(crate) mod http;
pub(crate) mod managed;
pub(crate) mod provider;
pub(crate) mod slow_journal;
pub(crate) mod test_env;
pub(crate) mod updates;
pub(crate) mod world;
