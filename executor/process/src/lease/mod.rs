//! Lease directories and ports.

pub(crate) mod cleanup;
pub(crate) mod files;
pub(crate) mod inspect;
pub(crate) mod leftovers;
pub(crate) mod lifecycle;
pub(crate) mod owners;
pub(crate) mod ports;
pub(crate) mod records;
pub(crate) mod torn;
