//! The Docker provider, on a real engine and on mocks.
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod bad_responses;
mod calls;
mod conformance;
mod data;
#[cfg(test)]
pub(crate) mod engine;
mod external_changes;
mod mapping;
mod options;
#[cfg(test)]
mod other_engines;
mod probes;
#[cfg(test)]
mod pull;
mod safety;
mod support;
mod written;
