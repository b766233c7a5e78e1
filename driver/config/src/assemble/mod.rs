//! Turns a config file, its overlays and its variables into the one tree that the readers see.

mod braces;
pub(crate) mod document;
mod env_files;
mod fill;
mod node_env;
mod overlay;
mod scope;
pub(crate) mod tree;
