//! Reloads the config file when it changes.

pub(crate) mod apply;
pub(crate) mod loader;
mod watched_file;
