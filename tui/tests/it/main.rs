//! Integration tests of the `levelhead` binary and its console.
//!
//! The whole crate is `cfg(test)`, so that helpers may use `unwrap` as tests do.
#![cfg(test)]

mod cli;
mod console;
#[cfg(feature = "docker")]
mod docker;
mod etcd;
#[cfg(feature = "kubernetes")]
mod kubernetes;
mod released;
mod ssh;
mod support;
#[cfg(feature = "vast")]
mod vast;

use executor_testing::skip;
