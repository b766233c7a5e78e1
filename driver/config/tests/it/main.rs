//! Reading and validating the configuration file.
#![cfg(test)]

mod files;
mod fuzz;
mod hints;
mod invalid;
mod node_settings;
mod notify;
mod placement;
mod policy;
mod render;
mod schedules;
mod secrets;
mod services;
mod spellings;
mod support;
mod templates;
mod valid;
mod variables;
