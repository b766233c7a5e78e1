//! The immutable snapshot that the event loop publishes, and the views built from it.

pub mod cost;
mod errors;
pub(crate) mod explain;
mod hosts;
mod images;
mod jobs;
mod limits;
pub mod maintenance;
pub(crate) mod node_view;
pub mod orphans;
pub mod published;
mod releases;
pub(crate) mod resources;
pub(crate) mod run_view;
mod schedules;
mod supply;
mod written;

pub use written::{survey_files, written_files};
