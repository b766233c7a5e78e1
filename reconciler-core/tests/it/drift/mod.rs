//! Differences between desired and observed state.

mod isolated;
mod kinds;
mod mounts;
mod options;
mod outdated;
mod policy;
