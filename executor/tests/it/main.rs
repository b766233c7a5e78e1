//! Laws of the executor, proven from outside.
#![expect(clippy::unwrap_used, reason = "what cannot fail in a test fails the test")]

mod dispatch;
#[cfg(feature = "docker")]
mod docker;
mod exec;
mod probes;
mod process;
mod skip;
mod support;
mod trees;
