//! `cargo xtask bench`: timed benchmarks, and instruction counts.

mod counts;
mod service;
mod timed;

pub(crate) use counts::count;
pub(crate) use timed::run;
