//! Builds Pods, reads their state and removes them.

pub(crate) mod manifest;
pub(crate) mod merge;
pub(crate) mod remove;
pub(crate) mod settings;
pub(crate) mod state;
#[cfg(test)]
mod tests;
