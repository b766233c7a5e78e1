//! Checks that span several tables.

pub mod claims;
pub(crate) mod host_mounts;
pub(crate) mod ignored_keys;
pub(crate) mod provider_errors;
pub(crate) mod provider_support;
pub(crate) mod unpriced;
