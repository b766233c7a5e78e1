//! Calls to providers that are not effects, and so take no permit.

pub(super) mod access;
pub(super) mod images;
pub(crate) mod listeners;
pub(crate) mod prepare;
mod warnings;
