//! Connected agents.

pub(crate) mod join;
pub(crate) mod messages;
pub(crate) mod registry;
