//! The provider's options, and the settings of a group.

pub(crate) mod group;
pub(crate) mod options;
