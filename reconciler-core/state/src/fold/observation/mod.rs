//! Applies inspections and provider listings.

pub(crate) mod adopt_workload;
pub(crate) mod common;
mod host_restarts;
pub(crate) mod inspection;
pub(crate) mod listing;
pub(crate) mod listing_present;
mod orphans;
mod sites;
mod successors;
pub(crate) mod verify;
