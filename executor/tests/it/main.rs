//! Tests of all built-in providers together. Each provider's own tests are in its crate.
#![cfg(all(feature = "docker", feature = "kubernetes", feature = "vast"))]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod node_options;
mod support_table;
