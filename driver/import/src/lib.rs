//! Internal: converts a project's own files to a version 2 config file.
//!
//! A Compose file is read into a tree whose nodes record that they were used. Whatever the
//! conversion did not use becomes a note, so an unknown key cannot be dropped silently.
//!
//! For a site, `driver-project` reads facts from all of a project's files, and `deploy` writes a file for them.
//!
//! May depend on: `driver-config`, `driver-project`, `driver-sections`, `executor-secret`,
//! `executor-source`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod command;
mod compose;
mod deploy;
mod dockerfile;
mod document;
mod files;
mod imported;
mod names;
mod procfile;
mod site;
mod watch;

pub use deploy::add_databases;
pub use files::{find_files, find_project, import, import_for, project_files, start};
pub use imported::Imported;
pub use site::{Site, Target};
