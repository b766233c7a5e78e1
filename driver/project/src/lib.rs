//! Internal: reads what a project's own files say about running it.
//!
//! It runs none of the project's code. Each reader adds [`Facts`] with their [`Basis`]: a file declares
//! the fact, or it is a guess. The first to state a fact wins, so declarations are read first.
//! `yaml`, `template` and `shell` read the formats of those files, and `outcome` has the notes for the user.
//!
//! May depend on: `driver-config`, `driver-sections`, `executor-secret`, `executor-source`,
//! `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod django;
pub mod dockerfile;
pub mod env_files;
mod facts;
mod folder;
pub mod frameworks;
pub mod languages;
pub mod meaning;
mod node;
pub mod outcome;
pub mod platforms;
mod python;
pub mod runtimes;
pub mod shell;
pub mod template;
pub mod yaml;

pub use facts::{Basis, Choices, Engine, Facts, RELEASE, Secret, WEB, check};
pub use folder::Folder;
