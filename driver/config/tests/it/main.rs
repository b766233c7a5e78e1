//! Reading and validating the configuration file.
#![cfg(test)]

mod autoscale;
mod files;
mod fixed_ports;
mod fuzz;
mod hints;
mod ingress;
mod invalid;
mod jobs;
mod keys;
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
