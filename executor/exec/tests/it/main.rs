//! The exec provider.
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod bad_responses;
mod calls;
mod conformance;
mod hooks;
mod options;
mod secrets;
mod support;
