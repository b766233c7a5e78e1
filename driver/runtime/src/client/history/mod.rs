//! Access to the history of a run, its limits and its support bundles.

mod bundles;
pub(crate) mod events;
mod limits;
