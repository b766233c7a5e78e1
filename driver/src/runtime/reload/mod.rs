//! Reloads the config file when it changes.

pub(crate) mod apply;
mod watched_file;
