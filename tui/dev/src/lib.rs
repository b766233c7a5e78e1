//! Internal: `levelhead dev`, which loads each save into the running project.
//!
//! - `command` is the verb, a client of the ordinary driver. It ties the other parts together.
//! - `project` is the file that runs, `selection` the groups to start, and `checkouts` refuses to start
//!   them on the data of another folder.
//! - `index` knows the watched files, and `watcher` reports each save of them once.
//! - `entry` finds the file that a command really runs, and `outputs` watches it.
//! - `loops` finds the files that nodes generate.
//! - `sync` packs saved files, and `containers` copies them.
//! - `database`, `addresses` and `settings` read the variables and programs of groups.
//! - `report` prints what happens.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-event-loop`, `driver-protocol`, `driver-sections`, `executor-plugin`, `executor-proxy`,
//! `executor-secret`, `executor-source`, `executor-util`, `reconciler-core`, `tui-change`,
//! `tui-inspect`, `tui-project`, `tui-release`, `tui-session`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod addresses;
pub mod checkouts;
mod command;
pub mod containers;
pub mod database;
mod entry;
mod index;
pub mod loops;
pub mod outputs;
pub mod project;
pub mod report;
pub mod selection;
pub mod settings;
pub mod sync;
#[cfg(test)]
mod tests;
mod watcher;

pub use command::{Console, Dev, run};
pub use index::{Paths, Scope};
pub use watcher::{WatchError, Watcher};
