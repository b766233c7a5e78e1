//! Integration tests of the driver's public API, in one binary so that they link once.

#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod api;
mod recovery;
mod reports;
mod supervision;
mod support;
