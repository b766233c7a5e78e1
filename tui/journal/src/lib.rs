//! Internal: `levelhead journal`, with one file per subcommand.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-controller`, `driver-documents`,
//! `driver-event-loop`, `driver-runtime`, `driver-sections`, `executor-os`, `executor-plugin`,
//! `executor-secret`, `reconciler-core`, `tui-session`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod args;
mod backup;
mod compact;
mod documents;
mod etcd;
mod inspect;
mod location;
mod rebuild;
mod replace;
mod run;
mod verify;

pub use args::JournalVerb;
pub use run::run;
