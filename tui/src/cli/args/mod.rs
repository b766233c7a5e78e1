//! Argument definitions.

pub(crate) mod commands;
pub(crate) mod file_option;
pub(crate) mod flags;
pub(crate) mod global;
pub(crate) mod hash;
pub(crate) mod help;
pub(crate) mod inputs;
pub(crate) mod recovery;
pub(crate) mod selection;
pub(crate) mod time;
pub(crate) mod values;
