//! Internal: merges the output of many slots into one stream of lines that are safe to show.
//!
//! A [`LogSource`] names the slots and reads each through its provider. Their chunks are split into
//! lines, redacted, stripped of every escape sequence but colours, and merged by time. All of that
//! runs on a thread of its own, and only as fast as the [`LogReader`] is read.
//!
//! May depend on: `executor-output`, `executor-plugin`, `executor-secret`, `executor-util`,
//! `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod batch;
mod escape;
mod fallback;
mod feed;
mod files;
mod filter;
mod merge;
mod reader;
mod source;
mod suspects;
pub mod terminal;

pub use batch::{LogBatch, LogLine, LogNotice, LogNoticeKind, LogOrigin, LogRun};
pub use escape::{without_colours, without_escapes};
pub use fallback::{from_factory, from_tail};
pub use files::slot::{SlotFiles, identity, send_files};
pub use filter::filter_once;
pub use reader::LogReader;
pub use source::{LogQuery, LogSlot, LogSource};
