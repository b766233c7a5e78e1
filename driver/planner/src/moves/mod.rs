//! The edits that claim orphans, and those that move a group to another provider.

pub(crate) mod migrate;
pub mod orphans;
pub mod volumes;
