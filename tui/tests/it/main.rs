//! What the front end promises, seen from outside.
//!
//! Marked as tests throughout, so that helpers may unwrap as the tests themselves may.
#![cfg(test)]

mod cli;
mod console;
#[cfg(feature = "docker")]
mod docker;
mod released;
#[path = "../../../executor/tests/it/skip.rs"]
mod skip;
mod support;
