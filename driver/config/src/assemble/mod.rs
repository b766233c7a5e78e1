//! Turns a config file, its overlays, templates and variables into the tree that the readers see.

pub(crate) mod braces;
pub(crate) mod document;
mod env_files;
mod environment;
mod expansion;
mod fill;
mod node_env;
mod overlay;
mod references;
mod scope;
mod seed;
mod templates;
pub(crate) mod tree;
pub(crate) mod wiring;
