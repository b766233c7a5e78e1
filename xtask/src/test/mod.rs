//! Runs tests: the whole suite, and the long forms of some tests.

pub(crate) mod long;
mod seed;
mod skipped;
mod suite;

pub(crate) use suite::{Linking, build, run};
