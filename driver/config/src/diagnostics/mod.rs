//! Error reports for the config file.

pub(crate) mod diagnostic;
pub(crate) mod foreign_keys;
pub(crate) mod mask;
pub(crate) mod render;
pub(crate) mod suggest;
