//! The dispatcher, over a scripted provider.
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod dispatch;
mod fake;
mod probes;
