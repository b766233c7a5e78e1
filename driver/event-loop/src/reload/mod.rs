//! Reloads the config file when it changes.

pub(crate) mod apply;
pub(crate) mod copy;
mod loader;
mod obstacle;
mod watched_file;
