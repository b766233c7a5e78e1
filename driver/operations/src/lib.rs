//! Internal: tracks the operations of a run in the commits of its journal.
//!
//! `table` has the open operations. The other modules at its side open, close, roll back and recover them.
//! `recorder` writes their events, and derives the `history`, `metrics` and `notifications` from those.
//!
//! May depend on: `checkpoint`, `driver-protocol`, `executor-dispatch`, `executor-util`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod event_data;
pub mod handoff;
pub mod history;
mod lifecycle;
pub mod log_event;
mod manual_recovery;
pub mod metrics;
pub mod notifications;
pub mod observed;
pub mod recorder;
pub mod release_hold;
pub mod rollback;
pub mod table;
