//! Reading and validating the configuration file.

mod files;
mod fuzz;
mod hints;
mod invalid;
mod node_settings;
mod policy;
mod render;
mod secrets;
mod services;
mod spellings;
pub(crate) mod support;
mod valid;
mod variables;
