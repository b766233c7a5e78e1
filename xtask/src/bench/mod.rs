//! `cargo xtask bench`: timed benchmarks, and instruction counts.

mod counts;
mod etcd;
mod kubernetes;
mod logs;
mod service;
mod ssh;
mod timed;

pub(crate) use counts::count;
pub(crate) use timed::run;
