//! Runs tests: the whole suite, its quick part, and the long forms of some tests.

pub(crate) mod long;
pub(crate) mod posix;
pub(crate) mod quick;
mod seed;
pub(crate) mod skipped;
mod suite;
mod times;

pub(crate) use suite::{Linking, build, run, run_doctests, run_timed};
