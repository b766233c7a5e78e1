//! Commits, reads and history retention.

mod batch;
mod env_values;
mod event_data;
mod history;
mod memory;
mod reader;
mod releases;
mod resources;
mod run_record;
mod size;
