//! The process provider.
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod abilities;
mod busy_volumes;
mod hooks;
mod lifecycle;
mod power_loss;
mod probes;
mod recovery;
mod sandbox;
mod sessions;
mod trees;
mod volume_moves;
