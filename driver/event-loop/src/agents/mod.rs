//! Connected agents.

mod join;
pub(crate) mod messages;
pub(crate) mod registry;
