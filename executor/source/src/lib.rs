//! Internal: brings source code from a working copy to the directory that a node runs from.
//!
//! - `scan` lists a folder, or the entries of `boot.files`.
//! - `snapshot` is the result with the hash of each file. Its id names the content.
//! - `store` keeps snapshots and each distinct file once, beside the journal and on every host.
//! - `pack` moves the files that another store lacks, and `image` does so for an image's layers.
//! - `trees` are the directories that are made from snapshots.
//! - `watch` names the files whose edits concern a group.
//! - `workdir` is the copy of such a directory that one run of a job works in.
//!
//! May depend on: `executor-os`, `executor-plugin`, `executor-util`, `executor-volume`,
//! `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod built;
mod capture;
pub mod docker_ignore;
mod donor;
mod files;
mod ignore_file;
pub mod image;
mod install_copy;
pub mod workdir;

pub mod pack;
pub mod scan;
mod snapshot;
mod store;
#[cfg(test)]
mod tests;
mod trees;
mod volume_link;
pub mod watch;
mod written;

pub use capture::Mode;
pub use install_copy::InstallCopy;
pub use snapshot::{Snapshot, id_of};
pub use store::Store;
pub use trees::{Trees, install_key, tree_of};
pub use written::Changes;
