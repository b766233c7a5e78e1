//! Internal: the command line's part in a release.
//!
//! It reads the working copy for a deploy, and lists releases for `levelhead history`.
//!
//! Only a person's command calls [`file_edit`]. It takes the snapshots and builds the images, and
//! sends the driver their ids.
//!
//! May depend on: `checkpoint`, `driver-client`, `driver-config`, `driver-doctor`, `driver-project`,
//! `driver-protocol`, `driver-sections`, `executor-os`, `executor-plugin`, `executor-proxy`,
//! `executor-remote`, `executor-results`, `executor-secret`, `executor-source`, `executor-util`,
//! `reconciler-core`, `tui-session`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod build;
mod build_context;
mod clusters;
mod data_sets;
mod edited;
mod folder;
mod git;
pub mod history;
mod idle;
mod machines;
mod runtimes;
pub mod servers;
mod ship;
mod undeployed;
mod unfit;
mod working_copy;

pub use build_context::keep_out_of_images;
pub use edited::{Program, edited, edited_lines, programs};
pub use git::tracked_files;
pub use idle::first_node_edit;
pub use machines::no_binary;
pub use ship::{Intent, file_edit};
pub use undeployed::{source_remarks, undeployed, undeployed_lines};
