//! Internal: exports each operation as an OpenTelemetry trace when it closes.
//!
//! The `tracer` follows durable commits and does no I/O. A thread in `export` sends the `spans`.
//!
//! May depend on: `checkpoint`, `driver-controller`, `driver-event-loop`, `driver-mailbox`,
//! `driver-protocol`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod export;
mod settings;
mod spans;
pub mod tracer;
