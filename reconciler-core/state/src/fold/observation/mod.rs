//! Applies the listings of providers.

mod host_restarts;
pub(crate) mod listing;
pub(crate) mod listing_present;
mod orphans;
mod sites;
mod successors;
