//! Tests of the driver through its public face; one binary, so that it links once.

#![expect(clippy::unwrap_used, reason = "what cannot fail in a test fails the test")]

mod api;
mod config;
mod recovery;
mod reports;
mod supervision;
mod support;
