//! Integration tests of the executor's public API, in one binary so that they link once.
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod dispatch;
#[cfg(feature = "docker")]
mod docker;
mod exec;
mod probes;
mod process;
mod skip;
mod support;
mod trees;
