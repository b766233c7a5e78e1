//! `cargo xtask bench`: timed benchmarks, and instruction counts.

mod counts;
mod timed;

pub(crate) use counts::count;
pub(crate) use timed::run;
