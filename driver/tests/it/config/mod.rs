//! The desired-state file: what is refused and how it is said, what is accepted, and how the file is read.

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
mod support;
mod update;
mod valid;
