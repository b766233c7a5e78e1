//! Argument definitions.

pub(crate) mod commands;
pub(crate) mod file_option;
pub(crate) mod forwarding;
pub(crate) mod habits;
pub(crate) mod help;
pub(crate) mod recovery;
#[cfg(test)]
mod reference;
