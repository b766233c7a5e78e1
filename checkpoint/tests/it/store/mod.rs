//! Commits, reads and history retention.

mod batch;
mod history;
mod memory;
mod reader;
mod resources;
mod size;
