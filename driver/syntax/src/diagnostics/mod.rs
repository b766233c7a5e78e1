//! Error reports for the config file.

pub mod diagnostic;
pub(crate) mod foreign_keys;
pub(crate) mod mask;
pub mod render;
pub mod suggest;
