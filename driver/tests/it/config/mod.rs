//! Reading and validating the configuration file.

mod files;
mod fuzz;
mod gates;
mod guardrails;
mod hints;
mod hooks;
mod invalid;
mod node_settings;
mod probes;
mod render;
mod secrets;
mod services;
mod spellings;
pub(crate) mod support;
mod update;
mod valid;
mod variables;
