//! Commits, reads and history retention.

mod history;
mod model;
mod reader;
mod refusal;
mod resources;
mod size;
