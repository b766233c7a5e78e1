//! Exports each operation as an OpenTelemetry trace when it closes.
//!
//! The `tracer` follows durable commits and does no I/O. A thread in `export` sends the `spans`.

mod export;
mod settings;
mod spans;
pub(crate) mod tracer;
