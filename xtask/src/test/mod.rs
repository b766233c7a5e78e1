//! Runs tests: the whole suite, its quick part, and the long forms of some tests.

pub(crate) mod long;
pub(crate) mod posix;
pub(crate) mod quick;
mod seed;
pub(crate) mod skipped;
mod suite;
mod times;

pub(crate) use suite::{
    Linking, Retried, archive, build, run, run_doctests, run_partition, run_timed,
};
