//! Internal: carries out the work on stored data, such as backups, restores or moves of volumes.
//!
//! Only this crate opens the stores of providers. The driver runs a [`Job`] with a permit, and a front end
//! gets a [`VolumeReader`] and [`list_slot_data`], which change nothing.
//!
//! May depend on: `checkpoint`, `driver-controller`, `driver-event-loop`, `driver-mailbox`,
//! `driver-protocol`, `driver-work`, `executor-plugin`, `executor-util`, `executor-volume`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod after;
mod archive;
mod before;
mod destination;
mod error;
mod job;
mod reader;
mod report;
pub mod seals;
mod slot_data;
mod staged_archives;
mod store;
pub mod tasks;
pub mod volume_moves;

pub use archive::Schedule;
pub use before::{Before, BeforeError};
pub use error::DataError;
pub use job::{Done, Job, Worker, run_without_journal, worker};
pub use reader::VolumeReader;
pub use report::{file_path, not_kept, path_of};
pub use slot_data::list_slot_data;
pub use store::{CancelOnDrop, open_store};
